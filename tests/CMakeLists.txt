# Every tests/<kind>/<layer>/*.cmake declares tests of that layer. Kinds: unit (mirrors src), layer (one layer on a simulated
# one below), sim (the stack from a seed), process (real programs on loopback), clients (Google's own), fuzz.
# A directory that is named after no layer has tests of the whole cluster, unless its declaration sets STRATA_TESTED_LAYER.
set_property(DIRECTORY PROPERTY TEST_INCLUDE_FILES)
find_program(MOLD mold) # links the hundreds of test programs several times as fast as ld
if(MOLD) # Debian 13's mold cannot read the linker scripts of GCC 16.
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=mold MOLD_WORKS)
endif()
if(MOLD_WORKS)
  set(CMAKE_LINKER_TYPE MOLD)
  add_link_options(LINKER:${STRATA_FIRST_LIBRARIES}) # Unlike ld, mold keeps just those that later objects need.
else() # A test lists its doubles in any order, and ld searches a library only once unless it is in a group.
  foreach(rule CMAKE_C_LINK_EXECUTABLE CMAKE_CXX_LINK_EXECUTABLE)
    string(REPLACE "<LINK_LIBRARIES>" "-Wl,--start-group <LINK_LIBRARIES> -Wl,--end-group" ${rule} "${${rule}}")
  endforeach()
endif()
file(GLOB declarations CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/*.cmake ${CMAKE_CURRENT_SOURCE_DIR}/*/*/*.cmake)
foreach(declaration IN LISTS declarations)
  cmake_path(GET declaration PARENT_PATH directory)
  cmake_path(GET directory FILENAME STRATA_TESTED_LAYER)
  if(NOT EXISTS ${CMAKE_SOURCE_DIR}/${STRATA_TESTED_LAYER}/CMakeLists.txt)
    set(STRATA_TESTED_LAYER cluster)
  endif()
  include(${declaration})
endforeach()
