# strata_library(NAME SOURCES … PUBLIC_DEPS … DEPS … [INCLUDE dir]): one archive of a layer. INCLUDE (default `include`) is
# the only folder others may include from; src/ is private to the layer.
function(strata_library name)
  cmake_parse_arguments(A "" "INCLUDE" "SOURCES;PUBLIC_DEPS;DEPS" ${ARGN})
  if(NOT A_INCLUDE)
    set(A_INCLUDE include)
  endif()
  add_library(${name} STATIC ${A_SOURCES})
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${A_INCLUDE})
    target_include_directories(${name} PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/${A_INCLUDE})
  endif()
  target_include_directories(${name} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/src)
  target_link_libraries(${name} PUBLIC ${A_PUBLIC_DEPS} PRIVATE ${A_DEPS})
endfunction()

# What --version shows, and a package's version: "0.1.0-20261217.2104.6765b7421", with the commit's time, so that later builds sort
# later. It is compiled into each program alone, because a new commit links anew whatever has it.
execute_process(COMMAND ${CMAKE_COMMAND} -E env TZ=UTC git log -1 --abbrev=9 --date=format-local:%Y%m%d.%H%M --format=-%cd.%h
                WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
execute_process(COMMAND git rev-parse --path-format=absolute --git-path logs/HEAD
                WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE commits OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(EXISTS "${commits}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${commits})
endif()
set(STRATA_VERSION ${CMAKE_PROJECT_VERSION}${commit})
configure_file(${CMAKE_CURRENT_LIST_DIR}/version.c.in ${CMAKE_BINARY_DIR}/version.c @ONLY)

# strata_daemon(NAME SOURCES … DEPS …): one program in bin/.
function(strata_daemon name)
  cmake_parse_arguments(A "" "" "SOURCES;DEPS" ${ARGN})
  add_executable(${name} ${A_SOURCES} ${CMAKE_BINARY_DIR}/version.c)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/src)
    target_include_directories(${name} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/src)
  endif()
  target_link_libraries(${name} PRIVATE ${A_DEPS})
endfunction()

# What an add_test of another kind puts before its command, so that a sanitizer's report in any process fails the test.
set(STRATA_TEST_PREFIX)
if(STRATA_SANITIZE)
  set(STRATA_TEST_PREFIX ${CMAKE_SOURCE_DIR}/tests/support/sanitized)
endif()

# strata_test(NAME SOURCES … DEPS … [LABEL unit|layer|sim|process|client] [TIMEOUT s] [PRIVATE_OF dir…]):
# one criterion program, run by ctest. PRIVATE_OF names layer folders whose src/ the test may see.
function(strata_test name)
  cmake_parse_arguments(A "" "LABEL;TIMEOUT" "SOURCES;DEPS;PRIVATE_OF" ${ARGN})
  if(NOT A_LABEL)
    set(A_LABEL unit)
  endif()
  if(NOT A_TIMEOUT)
    set(A_TIMEOUT 120)
  endif()
  if(STRATA_SANITIZE) # programs run about four times as long
    math(EXPR A_TIMEOUT "${A_TIMEOUT} * 4")
  endif()
  add_executable(${name} ${A_SOURCES})
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/tests/support)
  foreach(dir IN LISTS A_PRIVATE_OF)
    target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/${dir}/src)
  endforeach()
  target_link_libraries(${name} PRIVATE ${A_DEPS})
  if(NOT STRATA_SANITIZE STREQUAL "thread")
    target_link_libraries(${name} PRIVATE PkgConfig::CRITERION)
    add_test(NAME ${name} COMMAND ${STRATA_TEST_PREFIX} $<TARGET_FILE:${name}> -j1)
  else()
    add_test(NAME ${name} COMMAND ${STRATA_TEST_PREFIX} $<TARGET_FILE:${name}>)
  endif()
  set_tests_properties(${name} PROPERTIES LABELS ${A_LABEL} TIMEOUT ${A_TIMEOUT})
endfunction()

# strata_fuzzer(NAME ROUNDS n DEPS …): tests/fuzz/NAME.c, which ctest runs for a few seconds; more by `NAME ROUNDS SEED`.
function(strata_fuzzer name)
  cmake_parse_arguments(A "" "ROUNDS" "DEPS" ${ARGN})
  add_executable(${name} ${CMAKE_SOURCE_DIR}/tests/fuzz/${name}.c ${CMAKE_SOURCE_DIR}/tests/fuzz/fuzz.c)
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/tests/fuzz ${CMAKE_SOURCE_DIR}/tests/support)
  target_link_libraries(${name} PRIVATE ${A_DEPS})
  add_test(NAME ${name} COMMAND ${STRATA_TEST_PREFIX} $<TARGET_FILE:${name}> ${A_ROUNDS})
  set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT 120)
endfunction()

# strata_part(NAME PUBLIC_DEPS … DEPS … [INCLUDE dir]): the archive <layer>_<NAME> of all in src/NAME but the programs' main files.
# tools/layers.txt says which parts it may use.
function(strata_part name)
  get_filename_component(layer ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/${name}/*.c ${CMAKE_CURRENT_SOURCE_DIR}/src/${name}/*.cc)
  list(FILTER sources EXCLUDE REGEX "/main_[a-z]*\\.c$")
  strata_library(${layer}_${name} SOURCES ${sources} ${ARGN})
endfunction()

# strata_whole(NAME parts…): a name for several parts, for those who link them all.
function(strata_whole name)
  add_library(${name} INTERFACE)
  target_link_libraries(${name} INTERFACE ${ARGN})
endfunction()
