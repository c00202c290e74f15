# Reads at followers, on the doubles of txlayer.cmake.
if(TARGET txlayer_core AND TARGET chassis)
  set(here ${CMAKE_CURRENT_LIST_DIR})
  strata_test(test_txlayer_followers SOURCES ${here}/test_followers.c ${here}/groups.c ${here}/calls.c
    DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
endif()
