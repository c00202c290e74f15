if(TARGET txlayer_core AND TARGET chassis)
  set(here ${CMAKE_CURRENT_LIST_DIR})
  strata_test(test_txlayer_replay SOURCES ${here}/test_replay.c ${here}/groups.c ${here}/calls.c
    DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
endif()
