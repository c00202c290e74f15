# The published protocols: compatible with the last release; and the checker that says so, on protocols broken on purpose.
if(PROTOC)
  strata_check(proto_compatible COMMAND ${CMAKE_SOURCE_DIR}/tools/check-proto-compatible)
  strata_check(test_proto_compatible COMMAND node ${CMAKE_CURRENT_LIST_DIR}/compatible.js
           ${CMAKE_SOURCE_DIR}/tools/check-proto-compatible
    LAYER tools SLOW)
endif()
