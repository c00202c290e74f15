# queryapi over an in-memory txlayer.
if(TARGET queryapi_core)
  add_library(txn_double OBJECT ${CMAKE_CURRENT_LIST_DIR}/txn_double.c ${CMAKE_CURRENT_LIST_DIR}/txn_double_reads.c
    ${CMAKE_SOURCE_DIR}/txlayer/src/client/generations.c ${CMAKE_SOURCE_DIR}/txlayer/src/client/replace.c
    ${CMAKE_SOURCE_DIR}/txlayer/src/client/mapping.c ${CMAKE_SOURCE_DIR}/txlayer/src/client/ended.c)
  target_include_directories(txn_double PUBLIC ${CMAKE_CURRENT_LIST_DIR} ${CMAKE_SOURCE_DIR}/txlayer/include
    PRIVATE ${CMAKE_SOURCE_DIR}/txlayer/src)
  target_link_libraries(txn_double PUBLIC base chassis txlayer_memory)
  target_sources(txn_double INTERFACE $<TARGET_OBJECTS:txn_double>)
  add_library(qry_bed STATIC ${CMAKE_CURRENT_LIST_DIR}/bed.c ${CMAKE_CURRENT_LIST_DIR}/bed_calls.c)
  target_include_directories(qry_bed PUBLIC ${CMAKE_SOURCE_DIR}/tests/support)
  target_link_libraries(qry_bed PUBLIC queryapi_core txn_double names_double)
  foreach(test adoption contention cursors ended entities guesses hostile indexes ledger lifecycle long_queries passed queries repeats round_trips settings space ties transactions transfers unindexed upkeep)
    strata_test(test_qry_${test} SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_${test}.c DEPS qry_bed LABEL layer)
  endforeach()
  strata_test(test_qry_values SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_values.c DEPS qry_bed LABEL layer)
  strata_test(test_qry_inner_keys SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_inner_keys.c DEPS qry_bed LABEL layer)
  strata_test(test_qry_merges SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_merges.c DEPS qry_bed PRIVATE_OF chassis LABEL layer)
  strata_test(test_qry_admin SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_admin.c
    DEPS qry_bed proto_datastore_admin_v1 proto_longrunning LABEL layer)
  set(qry_model ${CMAKE_CURRENT_LIST_DIR}/model.c ${CMAKE_CURRENT_LIST_DIR}/model_json.c)
  strata_test(test_qry_model SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_model.c ${CMAKE_CURRENT_LIST_DIR}/model_checks.c
    ${CMAKE_CURRENT_LIST_DIR}/model_metadata.c ${qry_model}
    DEPS qry_bed LABEL layer TIMEOUT 300 SEEDED * FEW_SEEDS 4)
  strata_test(test_qry_unindexed_model SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_unindexed_model.c ${qry_model}
    DEPS qry_bed LABEL layer TIMEOUT 300 SEEDED * FEW_SEEDS 1)
  if(NOT STRATA_SANITIZE STREQUAL "thread") # which criterion, part of the bed, does not know
    strata_fuzzer(fuzz_requests ROUNDS 1000 DEPS qry_bed PkgConfig::CRITERION)
  endif()
endif()
# The daemon over the double, for runs of real clients against this layer alone: what it stores dies with it.
if(TARGET queryapi_core)
  strata_daemon(queryserver_double SOURCES ${CMAKE_SOURCE_DIR}/queryapi/src/server/main_queryserver.c DEPS queryapi_core txn_double)
  target_include_directories(queryserver_double PRIVATE ${CMAKE_SOURCE_DIR}/queryapi/src)
endif()
