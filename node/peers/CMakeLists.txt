# The streams between nodes. They know nothing of raft: node/replica/ gives their frames a meaning.
lockstep_library(lockstep_peers
    SOURCES peer.c peer_in.c peer_notice.c peer_out.c peer_relay.c
    PUBLIC_LINK lockstep_base lockstep_protocol lockstep_stream PkgConfig::uv)
