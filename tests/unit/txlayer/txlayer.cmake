# The pure parts of the transaction layer against naive models.
if(TARGET txlayer_memory)
  foreach(test changes conflict written gaps locks entry oracle pages ids shares votes)
    strata_test(test_txn_${test} SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_${test}.c DEPS txlayer_memory PRIVATE_OF txlayer)
  endforeach()
  strata_test(test_txn_rows SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_rows.c DEPS txlayer_memory PRIVATE_OF txlayer
    SLOW_CASES memory_and_table_are_one_store)
  strata_test(test_txn_steps SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_steps.c DEPS txlayer_client PRIVATE_OF txlayer)
  strata_test(test_txn_spread SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_spread.c ${CMAKE_CURRENT_LIST_DIR}/test_saturation.c
    DEPS txlayer_spread PRIVATE_OF txlayer)
  strata_test(test_txn_planning SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_planning.c DEPS txlayer_spread PRIVATE_OF txlayer)
  strata_test(test_txn_salvage SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_salvage.c DEPS txlayer_recovery PRIVATE_OF txlayer)
  strata_test(test_txn_placement SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_placement.c DEPS txlayer_memory PRIVATE_OF txlayer)
endif()
