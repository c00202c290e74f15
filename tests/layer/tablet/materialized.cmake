# Materialized views: see materialized/views.h.
if(TARGET tablet_core AND TARGET chassis)
  set(here ${CMAKE_CURRENT_LIST_DIR}/materialized)
  set(shared ${here}/views.c ${here}/../copies/copies.c)
  set(doubles tablet_story tablet_ask tablet_cell tablet_blk_double)
  strata_test(test_materialized SOURCES ${here}/test_admin.c ${here}/test_upkeep.c ${here}/../copies/garbage.c ${shared}
    DEPS ${doubles} LABEL layer PRIVATE_OF tablet)
  strata_test(test_materialized_rows SOURCES ${here}/test_rows.c ${shared} DEPS ${doubles} LABEL layer SLOW PRIVATE_OF tablet)
  strata_test(test_materialized_model SOURCES ${here}/test_model.c ${shared}
    DEPS ${doubles} LABEL sim TIMEOUT 300 PRIVATE_OF tablet SEEDED * FEW_SEEDS 6)
endif()
