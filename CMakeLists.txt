# Strata: a layered storage service. See README.md; the layers and who may use whom: tools/layers.txt.
cmake_minimum_required(VERSION 4.4)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "")
endif()
project(strata VERSION 1.5.0 LANGUAGES C CXX)
set(STRATA_LEVEL 8) # the feature level: docs/internals/hacking.md, changing a format

# The folders to build, in order. A part of the stack builds and tests alone: -DSTRATA_LAYERS=…
if(NOT STRATA_LAYERS OR "bench" IN_LIST STRATA_LAYERS) # a whole build gets the layers that are new since it was configured
  set(STRATA_LAYERS base proto chassis consensus clustermgr blockstore tablet txlayer queryapi backup console cli tests bench)
endif()
file(STRINGS packages/programs.txt STRATA_PROGRAMS)
set(STRATA_SANITIZE "" CACHE STRING "address, thread, or empty")

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(StrataToolchain)
include(StrataLayer)
include(StrataProto)
enable_testing()

# Without Criterion only the binaries are built. One failing test keeps ctest from reporting success.
if(NOT CRITERION_FOUND)
  list(REMOVE_ITEM STRATA_LAYERS tests bench)
  strata_check(criterion COMMAND sh -c "echo 'Install Criterion and configure again to get the tests.' && false")
endif()

foreach(layer IN LISTS STRATA_LAYERS)
  if(EXISTS ${CMAKE_SOURCE_DIR}/${layer}/CMakeLists.txt)
    add_subdirectory(${layer})
    if(NOT layer MATCHES "^(tests|bench)$")
      strata_check_privacy(${layer})
    endif()
  endif()
endforeach()

# What a cell runs, without tests and benchmarks.
if(TARGET strata)
  add_custom_target(programs DEPENDS ${STRATA_PROGRAMS})
  install(CODE "set(STRATA_BIN \"${CMAKE_RUNTIME_OUTPUT_DIRECTORY}\")" SCRIPT cmake/StrataInstall.cmake ALL_COMPONENTS)
endif()

# What `strata new-service` wrote.
file(GLOB services CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/services/*/CMakeLists.txt)
foreach(service IN LISTS services)
  get_filename_component(folder ${service} DIRECTORY)
  add_subdirectory(${folder})
endforeach()
