# Lockstep: a lock service. This file decides what is built and with which options; how a folder declares its targets
# is written at the head of deploy/cmake/Lockstep.cmake, what is needed from outside in deploy/cmake/Dependencies.cmake.
cmake_minimum_required(VERSION 3.25)

project(lockstep VERSION 0.3.0 LANGUAGES C DESCRIPTION "A lock service: fenced locks, leases and queues over Raft")

# In front, because a project that includes this one may have modules of the same names.
list(PREPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/deploy/cmake")

include(Options)
include(Dependencies)
include(Lockstep)

if(LOCKSTEP_TESTS)
    enable_testing()
endif()

lockstep_installation_begin()

# In the order in which the parts may depend on each other.
lockstep_folders(
    common
    common/text
    net/openssl
    net
    protocol
    protocol/access
    client/c/core
    client/c)

if(LOCKSTEP_PROGRAMS)
    lockstep_folders(
        raft_fsm
        node/base
        node/metrics
        node/storage
        node/sockets
        node/peers
        node/replica
        node/settings
        node/core
        node/recovery
        node
        cli
        client/c/examples
        gateway/http
        guards)
endif()

if(LOCKSTEP_TESTS)
    lockstep_folders(
        tests/support
        tests/unit/protocol
        tests/unit/raft_fsm
        tests/unit/replica
        tests/unit/node
        tests/unit/client
        tests/unit/cli
        tests/unit/relay
        tests/scenarios
        tests/model
        tests/sim
        tests/fuzz
        tests/torture
        tests/mutants
        tests/system
        tests/features/limits
        tests/features/relay
        tests/features/tls
        tests/features/ring
        tests/features/access
        tests/features/http
        tests/features/monitoring
        tests/compat
        tests/features/guards
        tests/features/examples
        tests/features/library
        tests/install
        tests/packages
        tests/tidy
        tests/tooling
        tests/docs
        tests/bench
        jepsen)
endif()

lockstep_installation_end()
