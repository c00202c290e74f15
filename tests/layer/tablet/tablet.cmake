# The tablet layer alone, on the simulated world: doubles of the names service and of blockstore.
if(TARGET tablet_core AND TARGET chassis)
  add_library(tablet_cell STATIC ${CMAKE_CURRENT_LIST_DIR}/cell.c)
  target_include_directories(tablet_cell PUBLIC ${CMAKE_CURRENT_LIST_DIR} PRIVATE ${CMAKE_SOURCE_DIR}/tablet/src)
  target_link_libraries(tablet_cell PUBLIC tablet_core tablet_client chassis names_double)
  add_library(tablet_blk_double STATIC ${CMAKE_CURRENT_LIST_DIR}/blk_double.c
    ${CMAKE_CURRENT_LIST_DIR}/cell_store_double.c)
  target_link_libraries(tablet_blk_double PUBLIC tablet_cell)
  strata_test(test_tablet_cell SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_cell.c
    DEPS tablet_cell tablet_blk_double LABEL layer)
  add_library(tablet_ask STATIC ${CMAKE_CURRENT_LIST_DIR}/model/ask.c)
  target_link_libraries(tablet_ask PUBLIC tablet_cell)
  strata_test(test_tablet_cells SOURCES ${CMAKE_CURRENT_LIST_DIR}/model/test_tablet_cells.c
    DEPS tablet_ask tablet_cell tablet_blk_double LABEL layer)
  set(model ${CMAKE_CURRENT_LIST_DIR}/model)
  strata_test(test_tablet_model SOURCES ${model}/test_tablet_model.c ${model}/model.c ${model}/dice.c ${model}/trouble.c
    ${CMAKE_SOURCE_DIR}/tests/support/swarm.c DEPS tablet_ask tablet_cell tablet_blk_double LABEL sim TIMEOUT 300 PRIVATE_OF tablet)
  strata_test(test_tablet_admin SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_admin.c
    DEPS tablet_cell tablet_blk_double LABEL layer)
  strata_test(test_tablet_read SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_read.c
    DEPS tablet_cell tablet_blk_double LABEL layer PRIVATE_OF tablet)
  strata_test(test_tablet_retire SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_retire.c
    DEPS tablet_cell tablet_blk_double LABEL layer)
  strata_test(test_tablet_pressure SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_pressure.c
    DEPS tablet_cell tablet_blk_double LABEL layer)
  strata_test(test_tablet_space SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_space.c
    DEPS tablet_cell tablet_blk_double LABEL layer)
  strata_test(test_tablet_upkeep SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_upkeep.c
    DEPS tablet_cell tablet_blk_double LABEL layer)
  strata_test(test_tablet_files SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_files.c
    DEPS tablet_cell tablet_blk_double LABEL layer)
  strata_test(test_tablet_split SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_split.c
    DEPS tablet_cell tablet_blk_double LABEL layer)
  strata_test(test_tablet_placing SOURCES ${CMAKE_CURRENT_LIST_DIR}/placing/story.c
    ${CMAKE_CURRENT_LIST_DIR}/placing/test_merge.c ${CMAKE_CURRENT_LIST_DIR}/placing/test_survey.c
    ${CMAKE_CURRENT_LIST_DIR}/placing/test_balance.c ${CMAKE_CURRENT_LIST_DIR}/placing/test_many.c
    DEPS tablet_cell tablet_blk_double LABEL layer PRIVATE_OF tablet)
  strata_test(test_tablet_edges SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_edges.c ${CMAKE_CURRENT_LIST_DIR}/placing/story.c
    DEPS tablet_ask tablet_cell tablet_blk_double LABEL layer)
  strata_test(test_tablet_log SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_log.c
    DEPS tablet_cell tablet_blk_double LABEL layer)
  strata_test(test_tablet_metadata SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_metadata.c
    DEPS tablet_cell tablet_blk_double LABEL layer)
  strata_test(test_tablet_chaos SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_chaos.c
    DEPS tablet_cell tablet_blk_double LABEL sim TIMEOUT 180)
endif()
