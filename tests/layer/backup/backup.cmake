# Backups, restores and the scheduler, on simulated txservers.
if(TARGET backup_core AND TARGET txlayer_core)
  strata_test(test_backup_faults SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_faults.c ${CMAKE_CURRENT_LIST_DIR}/../txlayer/calls.c
    ${CMAKE_CURRENT_LIST_DIR}/../txlayer/tablet_double.c DEPS txlayer_doubles backup_core PRIVATE_OF backup txlayer LABEL layer)
  strata_test(test_backup_damage SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_damage.c
    DEPS backup_core txlayer_core tablet_story tablet_cell tablet_blk_double PRIVATE_OF backup txlayer LABEL layer)
  strata_test(test_backup_tables SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tables.c
    DEPS backup_core tablet_story tablet_cell tablet_blk_double LABEL layer)
endif()
