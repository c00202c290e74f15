if(TARGET console_traces)
  strata_test(test_waterfall SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_waterfall.c DEPS console_traces PRIVATE_OF console)
  strata_test(test_trace_gaps SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_trace_gaps.c DEPS console_traces PRIVATE_OF console)
endif()
