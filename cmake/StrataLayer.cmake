# strata_library(NAME SOURCES … PUBLIC_DEPS … DEPS … [OPEN_TO_TESTS] [INCLUDE dir]): one archive of a layer. Others include only
# from its include/. With OPEN_TO_TESTS, the tests and benchmarks that link it see src/ too. INCLUDE is for users' own services.
function(strata_library name)
  cmake_parse_arguments(A "OPEN_TO_TESTS" "INCLUDE" "SOURCES;PUBLIC_DEPS;DEPS" ${ARGN})
  if(NOT A_INCLUDE)
    set(A_INCLUDE include)
  endif()
  add_library(${name} STATIC ${A_SOURCES})
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${A_INCLUDE})
    target_include_directories(${name} PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/${A_INCLUDE})
  endif()
  target_include_directories(${name} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/src)
  target_link_libraries(${name} PUBLIC ${A_PUBLIC_DEPS} PRIVATE ${A_DEPS})
  if(A_OPEN_TO_TESTS)
    foreach(user tests bench)
      target_include_directories(${name} INTERFACE
        $<$<STREQUAL:$<TARGET_PROPERTY:SOURCE_DIR>,${CMAKE_SOURCE_DIR}/${user}>:${CMAKE_CURRENT_SOURCE_DIR}/src>)
    endforeach()
  endif()
endfunction()

# Stops the build if a target of the layer exports a src/ directory, or includes from that of another layer.
function(strata_check_privacy layer)
  get_directory_property(targets DIRECTORY ${layer} BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_property(used TARGET ${target} PROPERTY INCLUDE_DIRECTORIES)
    get_property(exported TARGET ${target} PROPERTY INTERFACE_INCLUDE_DIRECTORIES)
    string(REPLACE "${CMAKE_SOURCE_DIR}/" "" used "${used}")
    string(REPLACE "${CMAKE_SOURCE_DIR}/" "" exported "${exported}")
    list(FILTER used EXCLUDE REGEX "^${layer}/src(/|$)")
    foreach(directory IN LISTS used exported)
      if(directory MATCHES "^([a-z]+/\\.\\./)?[a-z]+/src(/|$)")
        message(FATAL_ERROR "${target} exposes or uses ${directory}, which is private. Put shared headers into include/.")
      endif()
    endforeach()
  endforeach()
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
  set_property(TARGET ${name} PROPERTY STRATA_PROGRAM ON)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/src)
    target_include_directories(${name} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/src)
  endif()
  target_link_libraries(${name} PRIVATE ${A_DEPS})
  target_link_options(${name} PRIVATE LINKER:--push-state,--no-as-needed,${STRATA_FIRST_LIBRARIES},--pop-state)
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64") # 200 KB less for each process to read; binutils 2.40 lacks it on arm64
    target_link_options(${name} PRIVATE -Wl,-z,pack-relative-relocs)
  endif()
endfunction()

# strata_part(NAME PUBLIC_DEPS … DEPS … [OPEN_TO_TESTS]): the archive <layer>_<NAME> of all in src/NAME but the programs' main files.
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

include(${CMAKE_CURRENT_LIST_DIR}/StrataTest.cmake)
