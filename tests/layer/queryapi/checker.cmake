# The checker of index rows, over planted faults and beside writers.
if(TARGET queryapi_core)
  strata_test(test_qry_checker SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_checker.c DEPS queryapi_checker qry_bed LABEL layer)
endif()
