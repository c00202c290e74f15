# History files and horizons (ADR 0050).
if(TARGET tablet_core AND TARGET chassis)
  set(here ${CMAKE_CURRENT_LIST_DIR}/history)
  strata_test(test_tablet_history SOURCES ${here}/versioned.c ${here}/test_costs.c ${here}/test_guards.c
    DEPS tablet_story tablet_cell tablet_blk_double LABEL layer PRIVATE_OF tablet)
endif()
