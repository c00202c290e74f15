# Allocated ids, implicit transactions and sums; and what a query reads beyond its index rows: the look ahead, the entities of arrays, and backfills.
if(TARGET queryapi_core)
  foreach(test first_rows foreign_keys ids implicit last_page new_database skewed sums)
    strata_test(test_qry_${test} SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_${test}.c DEPS qry_bed LABEL layer)
  endforeach()
  strata_test(test_qry_nearest SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_nearest.c ${CMAKE_CURRENT_LIST_DIR}/vectors.c DEPS qry_bed m LABEL layer)
endif()
