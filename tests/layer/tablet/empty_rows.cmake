# What scans remember about rows without live cells (tablet/src/engine/empty_ranges.h).
if(TARGET tablet_core AND TARGET chassis)
  strata_test(test_tablet_empty_rows SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_empty_rows.c
    DEPS tablet_story tablet_ask tablet_cell tablet_blk_double LABEL layer PRIVATE_OF tablet)
endif()
