# Allocated ids, implicit transactions and sums; and what a query reads beyond its index rows: the look ahead, the entities of arrays, and backfills.
if(TARGET queryapi_core)
  strata_test(test_qry_ids SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_ids.c DEPS qry_bed LABEL layer)
  strata_test(test_qry_implicit SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_implicit.c DEPS qry_bed LABEL layer)
  strata_test(test_qry_sums SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_sums.c DEPS qry_bed LABEL layer)
  foreach(test first_rows last_page new_database)
    strata_test(test_qry_${test} SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_${test}.c DEPS qry_bed LABEL layer)
  endforeach()
endif()
