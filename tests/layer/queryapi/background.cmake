# queryapi's background loops under timeouts and wrong clocks, and values from projections.
if(TARGET queryapi_core)
  foreach(test background expiry projected statistics tenants)
    strata_test(test_qry_${test} SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_${test}.c DEPS qry_bed LABEL layer)
  endforeach()
endif()
