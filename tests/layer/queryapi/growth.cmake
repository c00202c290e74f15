# The cost of a request must not grow faster than its answer (growth/growth.h).
if(TARGET queryapi_core)
  strata_test(test_qry_growth SOURCES ${CMAKE_CURRENT_LIST_DIR}/growth/growth.c ${CMAKE_CURRENT_LIST_DIR}/growth/test_shapes.c
    DEPS qry_bed LABEL layer)
endif()
