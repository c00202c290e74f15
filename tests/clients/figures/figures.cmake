if(TARGET strata)
  strata_check(client_figures COMMAND ${CMAKE_CURRENT_LIST_DIR}/../run ${CMAKE_BINARY_DIR} figures/figures.js --machines 3
    LABEL client LAYER console SLOW TIMEOUT 900)
endif()
