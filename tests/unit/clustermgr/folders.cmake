if(TARGET clustermgr_core)
  strata_test(test_clu_folders SOURCES ${CMAKE_CURRENT_LIST_DIR}/test_folders.c DEPS clustermgr_core chassis base PRIVATE_OF clustermgr)
endif()
