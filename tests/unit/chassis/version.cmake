if(TARGET chassis)
  strata_proto(proto_levels ROOT ${CMAKE_CURRENT_LIST_DIR}/protos PROTOS strata/test/v1/levels.proto)
  strata_test(test_version SOURCES ${CMAKE_CURRENT_LIST_DIR}/services/test_version.c DEPS chassis proto_levels)
endif()
