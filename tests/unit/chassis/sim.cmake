# Tests of the simulated environment.
if(TARGET chassis)
  foreach(test sim sim_disk)
    strata_test(test_${test} SOURCES ${CMAKE_CURRENT_LIST_DIR}/sim/test_${test}.c DEPS chassis PRIVATE_OF chassis)
  endforeach()
  foreach(test sim_net sim_net_faults)
    strata_test(test_${test} SOURCES ${CMAKE_CURRENT_LIST_DIR}/sim/test_${test}.c ${CMAKE_CURRENT_LIST_DIR}/sim/sim_net_bed.c DEPS chassis
                PRIVATE_OF chassis)
  endforeach()
endif()
