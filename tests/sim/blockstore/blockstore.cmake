# The blockstore on the simulated world.
if(TARGET blockstore_core)
  set(here ${CMAKE_CURRENT_LIST_DIR})
  strata_test(sim_blockstore_basic SOURCES ${here}/test_blockstore_basic.c ${here}/blk_cluster.c
    DEPS blockstore_core blockstore_client chassis PRIVATE_OF blockstore LABEL sim)
  strata_test(sim_blockstore_racks SOURCES ${here}/test_blockstore_racks.c ${here}/blk_cluster.c
    DEPS blockstore_core blockstore_client chassis PRIVATE_OF blockstore LABEL sim)
  strata_test(sim_blockstore_limits SOURCES ${here}/test_blockstore_limits.c ${here}/blk_cluster.c
    DEPS blockstore_core blockstore_client chassis PRIVATE_OF blockstore LABEL sim)
  strata_test(sim_blockstore_disks SOURCES ${here}/test_blockstore_disks.c ${here}/blk_cluster.c
    DEPS blockstore_core blockstore_client chassis PRIVATE_OF blockstore LABEL sim)
  strata_test(sim_blockstore_reads SOURCES ${here}/test_blockstore_reads.c ${here}/test_blockstore_frozen.c ${here}/file_bed.c ${here}/blk_cluster.c
    DEPS blockstore_core blockstore_client chassis PRIVATE_OF blockstore LABEL sim)
  strata_test(sim_blockstore_coding SOURCES ${here}/test_blockstore_coding.c ${here}/file_bed.c ${here}/blk_cluster.c
    DEPS blockstore_core blockstore_client chassis names_double PRIVATE_OF blockstore LABEL sim)
  strata_test(sim_blockstore_store SOURCES ${here}/test_store.c ${here}/test_store_index.c
    DEPS blockstore_core blockstore_client chassis PRIVATE_OF blockstore LABEL sim)
  strata_test(sim_blockstore_store_model SOURCES ${here}/test_store_model.c
    DEPS blockstore_core blockstore_client chassis PRIVATE_OF blockstore LABEL sim)
  strata_test(sim_blockstore_loads SOURCES ${here}/test_blockstore_loads.c ${here}/blk_cluster.c
    DEPS blockstore_core blockstore_client chassis PRIVATE_OF blockstore LABEL sim)
  strata_test(sim_blockstore_faults SOURCES ${here}/test_blockstore_faults.c ${here}/faults_world.c ${here}/faults_model.c
    ${here}/faults_clients.c ${here}/faults_nemesis.c ${here}/blk_cluster.c
    DEPS blockstore_core blockstore_client chassis PRIVATE_OF blockstore LABEL sim)
endif()
