# The transaction layer under faults, from seeds, judged by the checker.
if(TARGET txlayer_doubles AND TARGET history_checker)
  strata_test(test_txlayer_sim SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_txlayer_sim.c ${CMAKE_CURRENT_LIST_DIR}/workload.c
    ${CMAKE_CURRENT_LIST_DIR}/nemesis.c DEPS txlayer_doubles history_checker excused LABEL sim TIMEOUT 300 SEEDED *)
  strata_test(sim_txlayer_spread SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_spread.c ${CMAKE_CURRENT_LIST_DIR}/test_bank.c ${CMAKE_CURRENT_LIST_DIR}/workload.c
    ${CMAKE_CURRENT_LIST_DIR}/nemesis.c ${CMAKE_SOURCE_DIR}/tests/support/swarm.c DEPS txlayer_doubles history_checker excused LABEL sim TIMEOUT 600
    SEEDED commits_over_several_shards_are_strictly_serializable)
  strata_test(test_txlayer_placement_sim SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_placement_sim.c ${CMAKE_CURRENT_LIST_DIR}/workload.c ${CMAKE_CURRENT_LIST_DIR}/nemesis.c
    ${CMAKE_SOURCE_DIR}/tests/layer/txlayer/placed.c DEPS txlayer_doubles history_checker excused LABEL sim TIMEOUT 300 PRIVATE_OF txlayer SLOW)
  if(TARGET clustermgr_core)
    set(fleet ${CMAKE_CURRENT_LIST_DIR}/fleet.c ${CMAKE_CURRENT_LIST_DIR}/fleet_recover.c ${CMAKE_SOURCE_DIR}/tests/layer/txlayer/placed.c)
    strata_test(sim_txlayer_losses SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_losses_sim.c ${fleet}
      DEPS txlayer_doubles clustermgr_core LABEL sim TIMEOUT 300 PRIVATE_OF txlayer clustermgr
      SEEDED no_database_is_down_for_longer_than_a_failover FEW_SEEDS 1
      SLOW_CASES nor_is_one_in_two_or_three_zones a_second_failure_at_each_step the_*)
    strata_test(sim_txlayer_planner SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_planner_sim.c ${fleet}
      DEPS txlayer_doubles clustermgr_core LABEL sim TIMEOUT 300 PRIVATE_OF txlayer clustermgr)
    target_link_options(sim_txlayer_planner PRIVATE LINKER:--wrap=txn__plans_note_load,--wrap=txn__plans_search)
  endif()
endif()
