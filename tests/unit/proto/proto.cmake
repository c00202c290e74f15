# The published protocols: compatible with the last release; and the checker that says so, on protocols broken on purpose.
find_program(NODE node)
if(NODE AND PROTOC)
  strata_check(proto_compatible COMMAND ${CMAKE_SOURCE_DIR}/tools/check-proto-compatible)
  strata_check(test_proto_compatible COMMAND ${NODE} ${CMAKE_CURRENT_LIST_DIR}/compatible.js
           ${CMAKE_SOURCE_DIR}/tools/check-proto-compatible
    LAYER tools SLOW)
endif()
