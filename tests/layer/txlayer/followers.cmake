# Reads at followers, the messages for a request, the number of shards and the caches, on the doubles of txlayer.cmake.
if(TARGET txlayer_core AND TARGET chassis)
  set(here ${CMAKE_CURRENT_LIST_DIR})
  strata_test(test_txlayer_followers SOURCES ${here}/test_followers.c ${here}/groups.c ${here}/calls.c
    DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
  strata_test(test_txlayer_messages SOURCES ${here}/test_messages.c ${here}/groups.c ${here}/calls.c
    DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
  strata_test(test_txlayer_first_shards SOURCES ${here}/test_first_shards.c ${here}/calls.c
    DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
  strata_test(test_txlayer_caches SOURCES ${here}/test_caches.c ${here}/calls.c DEPS txlayer_doubles LABEL layer)
endif()
