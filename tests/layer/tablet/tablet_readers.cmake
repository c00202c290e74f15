# What compactions cost readers, when they are not needed, and the statistics of tables. tablet.cmake defines the libraries.
if(TARGET tablet_core AND TARGET chassis)
  foreach(test pace statistics sublevels)
    strata_test(test_tablet_${test} SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_tablet_${test}.c
      DEPS tablet_story tablet_ask tablet_cell tablet_blk_double LABEL layer)
  endforeach()
endif()
