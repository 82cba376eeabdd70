# lockstep-http with real nodes. Its fuzz target is tests/fuzz/http.c.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
foreach(name http_crowds http_requests http_supervision)
    lockstep_command_test(${name} COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/${name}.py"
        LABELS system TIMEOUT 300)
endforeach()
lockstep_command_test(scrape_cost COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/scrape_cost.py"
    LABELS bench TIMEOUT 300)
