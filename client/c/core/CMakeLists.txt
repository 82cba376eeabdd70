# The client without sockets, threads and clock: the simulation and the library drive the same code.
lockstep_library(lockstep_client_endpoints SOURCES endpoints.c PUBLIC_LINK lockstep_text)
lockstep_library(lockstep_client_core
    SOURCES answered.c reply_received.c backoff.c call.c call_due.c call_send.c call_version.c client_core.c fence_guard.c handle.c lease.c holds.c options.c requests.c result.c route.c
        route_addresses.c route_race.c route_relay.c
            client_formation.c client_session.c verify.c views.c
    SEES ../include/lockstep.h
    PUBLIC_LINK lockstep_client_endpoints lockstep_protocol lockstep_text)
