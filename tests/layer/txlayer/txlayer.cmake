# The transaction layer alone, on doubles of the names service and of the tablet client.
if(TARGET txlayer_core AND TARGET chassis)
  add_library(txlayer_doubles STATIC ${CMAKE_CURRENT_LIST_DIR}/tablet_double.c
    ${CMAKE_CURRENT_LIST_DIR}/tablet_double_store.c ${CMAKE_CURRENT_LIST_DIR}/tablet_double_versions.c ${CMAKE_CURRENT_LIST_DIR}/world.c
    ${CMAKE_SOURCE_DIR}/tablet/src/client/snapshot_plain.c ${CMAKE_SOURCE_DIR}/tablet/src/client/put_plain.c
    ${CMAKE_SOURCE_DIR}/tablet/src/client/rowset.c ${CMAKE_SOURCE_DIR}/tablet/src/client/damage.c)
  target_include_directories(txlayer_doubles PUBLIC ${CMAKE_CURRENT_LIST_DIR} ${CMAKE_SOURCE_DIR}/tablet/include
    PRIVATE ${CMAKE_SOURCE_DIR}/txlayer/src)
  target_link_libraries(txlayer_doubles PUBLIC txlayer_core txlayer_client chassis names_double proto_bigtable_v2
    proto_bigtable_admin_v2 proto_strata_tablet)
  strata_test(test_txlayer SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_txlayer.c ${CMAKE_CURRENT_LIST_DIR}/test_together.c ${CMAKE_CURRENT_LIST_DIR}/test_history.c
    ${CMAKE_CURRENT_LIST_DIR}/test_locks.c ${CMAKE_CURRENT_LIST_DIR}/test_bulk.c ${CMAKE_CURRENT_LIST_DIR}/test_queue.c ${CMAKE_CURRENT_LIST_DIR}/test_space.c ${CMAKE_CURRENT_LIST_DIR}/test_zones.c ${CMAKE_CURRENT_LIST_DIR}/calls.c DEPS txlayer_doubles LABEL layer
    SLOW_CASES cleaning_up_keeps_pace workers_pass_over_deleted_rows_together a_copy_begins_anew_when_the_log_passes_by_again
               one_that_slept_too_long_forgets_what_it_had_in_memory one_that_was_away_too_long_loses_the_rows_deleted_meanwhile)
  strata_test(test_txlayer_protocol SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_protocol.c ${CMAKE_CURRENT_LIST_DIR}/calls.c DEPS txlayer_doubles LABEL layer
    PRIVATE_OF txlayer)
  strata_test(test_txlayer_spread SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_spread.c ${CMAKE_CURRENT_LIST_DIR}/test_attempts.c ${CMAKE_CURRENT_LIST_DIR}/test_balance.c
    ${CMAKE_CURRENT_LIST_DIR}/groups.c ${CMAKE_CURRENT_LIST_DIR}/calls.c DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
  strata_test(test_txlayer_generations SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_generations.c ${CMAKE_CURRENT_LIST_DIR}/groups.c
    ${CMAKE_CURRENT_LIST_DIR}/calls.c DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
  strata_test(test_txlayer_guesses SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_guesses.c ${CMAKE_CURRENT_LIST_DIR}/groups.c
    ${CMAKE_CURRENT_LIST_DIR}/calls.c DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
  strata_test(test_txlayer_scans SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_scans.c ${CMAKE_CURRENT_LIST_DIR}/groups.c
    ${CMAKE_CURRENT_LIST_DIR}/calls.c DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
  strata_test(test_txlayer_gaps SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_gaps.c ${CMAKE_CURRENT_LIST_DIR}/groups.c
    ${CMAKE_CURRENT_LIST_DIR}/calls.c DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
  target_include_directories(test_txlayer_protocol PRIVATE ${CMAKE_SOURCE_DIR}/tablet/include)
  strata_test(test_txlayer_placement SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_placement.c ${CMAKE_CURRENT_LIST_DIR}/test_probe.c ${CMAKE_CURRENT_LIST_DIR}/placed.c ${CMAKE_CURRENT_LIST_DIR}/calls.c
    DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
endif()
