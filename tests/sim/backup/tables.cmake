# Long operations on Bigtable's tables against a model, on simulated tabletservers.
if(TARGET backup_core AND TARGET tablet_core)
  set(sources test_table_operations.c test_table_marks.c ../../layer/tablet/copies/copies.c ../../support/swarm.c)
  list(TRANSFORM sources PREPEND ${CMAKE_CURRENT_LIST_DIR}/)
  strata_test(sim_table_operations SOURCES ${sources} DEPS backup_core tablet_story tablet_cell tablet_blk_double
    PRIVATE_OF tablet LABEL sim TIMEOUT 600 SEEDED every_whole_copy_has_all_rows)
  if(TARGET sim_table_operations)
    target_link_options(sim_table_operations PRIVATE LINKER:--wrap=bak__ends_chunk LINKER:--wrap=qry_heartbeat_fiber)
  endif()
endif()
