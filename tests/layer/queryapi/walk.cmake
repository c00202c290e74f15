# The extension of RunQuery that reads across namespaces.
if(TARGET queryapi_core)
  strata_test(test_qry_walk SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_walk.c DEPS qry_bed LABEL layer)
endif()
