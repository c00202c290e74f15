if(TARGET txlayer_doubles)
  strata_test(test_txlayer_absence SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_absence.c ${CMAKE_CURRENT_LIST_DIR}/placed.c
    ${CMAKE_CURRENT_LIST_DIR}/calls.c DEPS txlayer_doubles LABEL layer PRIVATE_OF txlayer)
  strata_test(test_txlayer_compression SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_compression.c ${CMAKE_CURRENT_LIST_DIR}/calls.c
    DEPS txlayer_doubles LABEL layer)
endif()
