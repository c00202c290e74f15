if(TARGET clustermgr_core)
  foreach(name locks names autoscale scaling watches)
    strata_test(sim_clu_${name} SOURCES ${CMAKE_CURRENT_LIST_DIR}/sim_${name}.c DEPS clustermgr_core chassis base PRIVATE_OF clustermgr LABEL sim)
  endforeach()
  strata_test(sim_clu_group SOURCES ${CMAKE_CURRENT_LIST_DIR}/sim_group.c DEPS clustermgr_core excused chassis base PRIVATE_OF clustermgr LABEL sim
    SEEDED nothing_is_lost_and_no_lock_is_held_twice)
endif()
