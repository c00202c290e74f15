# The tablet layer alone, on the simulated world: doubles of the names service and of blockstore.
if(TARGET tablet_core AND TARGET chassis)
  set(here ${CMAKE_CURRENT_LIST_DIR})
  add_library(tablet_cell STATIC ${here}/cell.c)
  target_include_directories(tablet_cell PUBLIC ${here} PRIVATE ${CMAKE_SOURCE_DIR}/tablet/src)
  target_link_libraries(tablet_cell PUBLIC tablet_core tablet_client chassis names_double excused)
  add_library(tablet_blk_double STATIC ${here}/blk_double.c ${here}/cell_store_double.c)
  target_link_libraries(tablet_blk_double PUBLIC tablet_cell)
  add_library(tablet_ask STATIC ${here}/model/ask.c)
  target_link_libraries(tablet_ask PUBLIC tablet_cell)
  add_library(tablet_story STATIC ${here}/placing/story.c)
  target_link_libraries(tablet_story PUBLIC tablet_cell tablet_blk_double)
  set(doubles tablet_story tablet_ask tablet_cell tablet_blk_double)

  foreach(test admin batch cell edges files large log metadata pages pressure probe put query read reappear retire space split stalls upkeep)
    strata_test(test_tablet_${test} SOURCES ${here}/test_tablet_${test}.c DEPS ${doubles} LABEL layer PRIVATE_OF tablet)
  endforeach()
  strata_test(test_tablet_checker SOURCES ${here}/test_tablet_checker.c DEPS tablet_checker ${doubles} LABEL layer)
  foreach(test cells views)
    strata_test(test_tablet_${test} SOURCES ${here}/model/test_tablet_${test}.c DEPS ${doubles} LABEL layer)
  endforeach()
  strata_test(test_tablet_placing SOURCES ${here}/placing/test_merge.c ${here}/placing/test_survey.c ${here}/placing/test_balance.c
    ${here}/placing/test_many.c DEPS ${doubles} LABEL layer PRIVATE_OF tablet SLOW_CASES the_masters_work_grows_with_what_changes)
  file(GLOB sources CONFIGURE_DEPENDS ${here}/copies/*.c) # backups of tables, and change streams
  strata_test(test_tablet_copies SOURCES ${sources} DEPS ${doubles} LABEL layer PRIVATE_OF tablet TIMEOUT 180)
  strata_test(test_tablet_model SOURCES ${here}/model/test_tablet_model.c ${here}/model/model.c ${here}/model/dice.c
    ${here}/model/trouble.c ${here}/model/reads.c ${here}/model/queries.c ${here}/model/shortcuts.c ${here}/model/uncover.c
    ${CMAKE_SOURCE_DIR}/tests/support/swarm.c DEPS ${doubles} LABEL sim TIMEOUT 300 PRIVATE_OF tablet
    SEEDED seeds FEW_SEEDS 20)
  strata_test(test_tablet_seeks SOURCES ${here}/model/test_tablet_seeks.c ${here}/model/model.c ${here}/model/dice.c
    DEPS ${doubles} LABEL layer PRIVATE_OF tablet)
  strata_test(test_tablet_chaos SOURCES ${here}/test_tablet_chaos.c DEPS ${doubles} LABEL sim TIMEOUT 180)

  strata_fuzzer(fuzz_copies ROUNDS 20000 DEPS tablet_core PRIVATE_OF tablet)
endif()
