if(TARGET tablet_core)
  foreach(name ahead bridge cache sketch plan key room compaction empty_ranges filter chunk rowset log_format mutation writer)
    strata_test(test_tablet_${name} SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_${name}.c DEPS tablet_core tablet_client chassis
      PRIVATE_OF tablet)
  endforeach()
  strata_test(test_tablet_memtable SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_memtable.c DEPS tablet_engine PRIVATE_OF tablet)
  strata_test(test_tablet_rowread SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_rowread.c ${CMAKE_CURRENT_LIST_DIR}/model.c
    DEPS tablet_core tablet_client chassis PRIVATE_OF tablet)
endif()
