# The tutorial's service is built in a copy of the checkout, and runs in a cluster.
if(TARGET strata AND NOT CMAKE_CROSSCOMPILING)
  strata_check(new_service COMMAND node ${CMAKE_SOURCE_DIR}/tests/clients/new_service.js ${CMAKE_BINARY_DIR}
               -DSTRATA_WERROR=${STRATA_WERROR} -DSTRATA_SANITIZE=${STRATA_SANITIZE}
    NEEDS programs LABEL process SLOW TIMEOUT 900)
endif()
