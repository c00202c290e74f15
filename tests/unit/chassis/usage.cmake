if(TARGET chassis)
  strata_test(test_usage SOURCES ${CMAKE_CURRENT_LIST_DIR}/services/test_usage.c DEPS chassis PRIVATE_OF chassis)
endif()
