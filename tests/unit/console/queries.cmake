if(TARGET console_queries)
  strata_test(test_console_queries SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_queries.c DEPS console_queries m PRIVATE_OF console)
endif()
