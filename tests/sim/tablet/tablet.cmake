# The same trouble on real, simulated blockstore daemons.
if(TARGET tablet_core AND TARGET blockstore_core AND TARGET chassis)
  strata_test(sim_tablet_chaos
    SOURCES ${CMAKE_SOURCE_DIR}/tests/layer/tablet/test_tablet_chaos.c
            ${CMAKE_SOURCE_DIR}/tests/layer/tablet/cell.c
            ${CMAKE_CURRENT_LIST_DIR}/cell_store_real.c
    DEPS tablet_core tablet_client blockstore_core blockstore_client chassis names_double excused
    PRIVATE_OF tablet blockstore LABEL sim TIMEOUT 180 SEEDED seeds FEW_SEEDS 1)
  strata_test(sim_tablet_bulk
    SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_bulk.c
            ${CMAKE_SOURCE_DIR}/tests/layer/tablet/cell.c
            ${CMAKE_CURRENT_LIST_DIR}/cell_store_real.c
    DEPS tablet_core tablet_client blockstore_core blockstore_client chassis names_double excused
    PRIVATE_OF tablet blockstore LABEL sim TIMEOUT 180 SLOW)
  target_include_directories(sim_tablet_bulk PRIVATE ${CMAKE_SOURCE_DIR}/tests/layer/tablet)
  target_compile_definitions(sim_tablet_chaos PRIVATE CHAOS_SEEDS=3)
  target_include_directories(sim_tablet_chaos PRIVATE ${CMAKE_SOURCE_DIR}/tests/layer/tablet)

  # The models of tests/layer/tablet once more, with thresholds that the seed draws.
  set(layer ${CMAKE_SOURCE_DIR}/tests/layer/tablet)
  set(real DEPS tablet_ask tablet_cell blockstore_core blockstore_client PRIVATE_OF tablet blockstore LABEL sim TIMEOUT 300)
  list(APPEND real SOURCES ${CMAKE_CURRENT_LIST_DIR}/cell_store_real.c)
  strata_test(sim_tablet_model SEEDED * FEW_SEEDS 3 ${real} ${CMAKE_SOURCE_DIR}/tests/support/swarm.c
    ${layer}/model/test_tablet_model.c ${layer}/model/model.c ${layer}/model/dice.c ${layer}/model/trouble.c
    ${layer}/model/reads.c ${layer}/model/queries.c ${layer}/model/shortcuts.c ${layer}/model/uncover.c)
  strata_test(sim_materialized_model SEEDED * FEW_SEEDS 1 ${real} ${layer}/materialized/test_model.c
    ${layer}/materialized/views.c ${layer}/copies/copies.c ${layer}/placing/story.c)
  foreach(test sim_tablet_model sim_materialized_model)
    if(TARGET ${test})
      target_compile_definitions(${test} PRIVATE ON_BLOCKSTORE=1)
    endif()
  endforeach()
endif()
