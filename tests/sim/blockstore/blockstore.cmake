# The blockstore on the simulated world.
if(TARGET blockstore_core)
  set(here ${CMAKE_CURRENT_LIST_DIR})
  add_library(blk_worlds STATIC ${here}/blk_cluster.c ${here}/file_bed.c)
  target_include_directories(blk_worlds PUBLIC ${CMAKE_SOURCE_DIR}/blockstore/src PRIVATE ${CMAKE_SOURCE_DIR}/tests/support)
  target_link_libraries(blk_worlds PUBLIC blockstore_core blockstore_client chassis)
  foreach(name basic narrow recover racks disks background silent trash)
    strata_test(sim_blockstore_${name} SOURCES ${here}/test_blockstore_${name}.c DEPS blk_worlds LABEL sim)
  endforeach()
  if(TARGET sim_blockstore_recover)
    target_link_options(sim_blockstore_recover PRIVATE LINKER:--wrap=con_log_propose)
  endif()
  strata_test(sim_blockstore_limits SOURCES ${here}/test_blockstore_limits.c DEPS blk_worlds LABEL sim
    SLOW_CASES a_checkpoint_of_many_blocks_ends appends_on_their_way_are_no_work_for_the_keeper)
  strata_test(sim_blockstore_loads SOURCES ${here}/test_blockstore_loads.c DEPS blk_worlds LABEL sim SEEDED * FEW_SEEDS 1)
  strata_test(sim_blockstore_reads SOURCES ${here}/test_blockstore_reads.c ${here}/test_blockstore_frozen.c
    ${here}/test_blockstore_batches.c DEPS blk_worlds LABEL sim)
  strata_test(sim_blockstore_coding SOURCES ${here}/test_blockstore_coding.c DEPS blk_worlds names_double LABEL sim)
  strata_test(sim_blockstore_store SOURCES ${here}/test_store.c ${here}/test_store_index.c DEPS blk_worlds LABEL sim)
  strata_test(sim_blockstore_store_model SOURCES ${here}/test_store_model.c DEPS blk_worlds excused LABEL sim SEEDED * FEW_SEEDS 100)
  strata_test(sim_blockstore_faults SOURCES ${here}/test_blockstore_faults.c ${here}/faults_world.c ${here}/faults_model.c
    ${here}/faults_clients.c ${here}/faults_nemesis.c DEPS blk_worlds excused LABEL sim TIMEOUT 240 SEEDED * FEW_SEEDS 1)
endif()
