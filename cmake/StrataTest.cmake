# Declaring tests. Each test has three labels, by which `./dev test` chooses:
#   its kind     unit, layer, sim, process or client
#   its layer    such as TABLET. ctest matches labels as patterns, and the capitals keep `-L layer`
#                from matching txlayer
#   its speed    QUICK, or SLOW for one that only `./dev test --all` runs
# The target quick_tests_<layer> builds what a layer's quick tests need, and quick_tests_all does so
# for all layers. quick_unit_tests and quick_layer_tests do so for those kinds.
add_custom_target(quick_tests_all)
add_custom_target(quick_unit_tests)
add_custom_target(quick_layer_tests)
if(CRITERION_FOUND)
  add_library(no_libgit2 OBJECT ${CMAKE_SOURCE_DIR}/tests/support/no_libgit2.c)
endif()
if(CRITERION_FOUND AND NOT CMAKE_CROSSCOMPILING) # qemu-user has no subreapers.
  add_executable(cpu_time ${CMAKE_SOURCE_DIR}/tests/support/cpu_time.c)
endif()

# strata_check(NAME COMMAND … [NEEDS targets…] [LABEL kind] [LAYER name] [SLOW [BENCH]] [WAITS] [TIMEOUT s]):
# a test that is any command. It is skipped when it exits with 77.
#   NEEDS   what is built for it. A change that goes into one of these affects the test (tools/affected-tests)
#   LAYER   by default STRATA_TESTED_LAYER (tests/CMakeLists.txt), or else the directory at the top
#   BENCH   a benchmark's smoke test, which CI leaves to `.ci/run --full`
#   WAITS   a test with real daemons whose CPU time is at most about a quarter of its duration
#
# `./dev test` gives ctest eleven slots for two cores. A test with real daemons takes four, and starts
# early. One that waits takes one, and any other two. So two cores run two busy clusters, a waiting one
# and one further test. Simulations have no deadlines in real time, so they run at a lower priority, on
# the CPU that the clusters leave.
function(strata_check name)
  cmake_parse_arguments(PARSE_ARGV 1 A "SLOW;WAITS;BENCH" "LABEL;LAYER;TIMEOUT" "COMMAND;NEEDS")
  file(RELATIVE_PATH directory ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  string(REGEX MATCH "[a-z]+" top "${directory}")
  set(label ${A_LABEL} unit)
  set(layer ${A_LAYER} ${STRATA_TESTED_LAYER} ${top} services)
  set(timeout ${A_TIMEOUT} 120)
  foreach(setting label layer timeout)
    list(GET ${setting} 0 ${setting})
  endforeach()

  set(slots 2)
  set(environment STRATA_BALLAST=set:0)
  if(label MATCHES "layer|sim")
    list(PREPEND A_COMMAND nice -n 5)
    math(EXPR timeout "${timeout} * 2")
    # A simulation frees and allocates much. Large pages, and a heap that does not shrink, save page faults.
    list(APPEND environment GLIBC_TUNABLES=set:glibc.malloc.hugetlb=1:glibc.malloc.top_pad=0x400000:glibc.malloc.trim_threshold=0x40000000:glibc.malloc.mmap_threshold=0x2000000)
  elseif(A_WAITS)
    set(slots 1)
  elseif(label MATCHES "process|client")
    set(slots 4)
  endif()
  if(label MATCHES "process|client") # Node loads Google's clients in half the time from its cache.
    list(APPEND environment NODE_COMPILE_CACHE=set:${CMAKE_BINARY_DIR}/node-cache)
  endif()
  if(CMAKE_CROSSCOMPILING) # It runs under qemu.
    math(EXPR timeout "${timeout} * 4")
  endif()
  if(STRATA_SANITIZE) # A report in any process fails the test. Programs run about four times as long.
    list(PREPEND A_COMMAND ${CMAKE_SOURCE_DIR}/tests/support/sanitized)
    math(EXPR timeout "${timeout} * 4")
    set(slots 5)
    if(label MATCHES "layer|sim") # It can use the CPU that a test with deadlines leaves.
      set(slots 3)
    endif()
  endif()
  if(A_SLOW AND label MATCHES "process|client" AND TARGET strata)
    list(APPEND A_NEEDS programs)
  endif()
  set(needed_files ${A_NEEDS})
  list(TRANSFORM needed_files REPLACE "^programs$" "${STRATA_PROGRAMS}")
  list(TRANSFORM needed_files REPLACE ".+" "$<TARGET_FILE:\\0>")
  if(TARGET cpu_time)
    list(PREPEND A_COMMAND $<TARGET_FILE:cpu_time>)
    list(APPEND A_NEEDS cpu_time)
  endif()
  set(speed SLOW)
  if(NOT A_SLOW)
    set(speed QUICK)
    if(NOT TARGET quick_tests_${layer})
      add_custom_target(quick_tests_${layer})
      add_dependencies(quick_tests_all quick_tests_${layer})
    endif()
    if(A_NEEDS)
      add_dependencies(quick_tests_${layer} ${A_NEEDS})
      if(TARGET quick_${label}_tests)
        add_dependencies(quick_${label}_tests ${A_NEEDS})
      endif()
    endif()
  endif()
  math(EXPR cost "${slots} * 100000 + ${timeout}") # ctest starts the costliest test that fits
  string(TOUPPER ${layer} layer)
  if(A_BENCH)
    list(APPEND speed BENCH)
  endif()
  add_test(NAME ${name} COMMAND ${A_COMMAND})
  set_tests_properties(${name} PROPERTIES LABELS "${label};${layer};${speed}" TIMEOUT ${timeout} SKIP_RETURN_CODE 77
                       PROCESSORS ${slots} COST ${cost} REQUIRED_FILES "${needed_files}" ENVIRONMENT_MODIFICATION "${environment}")
endfunction()

# strata_test(NAME SOURCES … DEPS … [PRIVATE_OF dir…] [SLOW_CASES case…] [SEEDED case… [FEW_SEEDS n]] …):
# one criterion program. The other arguments are those of strata_check.
#   PRIVATE_OF  layers whose src/ the test may see
#   SLOW_CASES  each becomes the slow test NAME.case, which ctest can run beside the others; prefix_* names several
#   SEEDED      the same, for cases that loop over many seeds (tests/support/seeds.h); * names all cases.
#               The quick test NAME.few_seeds runs them with FEW_SEEDS other seeds, by default 2
function(strata_test name)
  if(NOT CRITERION_FOUND)
    return()
  endif()
  cmake_parse_arguments(A "SLOW;WAITS" "LABEL;LAYER;TIMEOUT;FEW_SEEDS" "SOURCES;DEPS;NEEDS;PRIVATE_OF;SLOW_CASES;SEEDED" ${ARGN})
  add_executable(${name} ${A_SOURCES})
  set(cases ${A_SOURCES})
  list(FILTER cases INCLUDE REGEX "/test_[^/]*$") # The other files are models and checkers, whose speed matters.
  set_source_files_properties(${cases} PROPERTIES COMPILE_OPTIONS ${STRATA_UNOPTIMIZED})
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/tests/support)
  foreach(dir IN LISTS A_PRIVATE_OF)
    target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/${dir}/src)
  endforeach()
  target_link_libraries(${name} PRIVATE ${A_DEPS})
  if(A_NEEDS)
    add_dependencies(${name} ${A_NEEDS})
  endif()

  set(check NEEDS ${name} ${A_NEEDS} COMMAND $<TARGET_FILE:${name}>)
  foreach(setting LABEL LAYER TIMEOUT)
    if(A_${setting})
      list(PREPEND check ${setting} ${A_${setting}})
    endif()
  endforeach()
  foreach(flag SLOW WAITS)
    if(A_${flag})
      list(PREPEND check ${flag})
    endif()
  endforeach()
  if(STRATA_SANITIZE STREQUAL "thread") # criterion does not run there, and tests/support/test.h has no filter
    strata_check(${name} ${check})
    return()
  endif()
  target_link_libraries(${name} PRIVATE PkgConfig::CRITERION no_libgit2)

  if(A_SEEDED STREQUAL "*")
    strata_cases(${name} "*" SLOW ${check})
  else()
    string(JOIN "|" apart ${A_SLOW_CASES} ${A_SEEDED})
    strata_cases(${name} "!(${apart})" ${check})
    foreach(case IN LISTS A_SLOW_CASES A_SEEDED)
      string(REPLACE "_*" "" suffix ${case})
      strata_cases(${name}.${suffix} ${case} SLOW ${check})
    endforeach()
  endif()
  if(A_SEEDED AND NOT STRATA_SANITIZE) # which takes few seeds anyway
    string(JOIN "|" seeded ${A_SEEDED})
    list(APPEND A_FEW_SEEDS 2)
    list(GET A_FEW_SEEDS 0 seeds)
    strata_cases(${name}.few_seeds "@(${seeded})" ${check})
    set_tests_properties(${name}.few_seeds PROPERTIES ENVIRONMENT "STRATA_SEEDS_FROM=900000;STRATA_SEEDS=${seeds}")
  endif()
endfunction()

# The cases of a criterion program that match the pattern. The test fails if none does.
function(strata_cases name pattern)
  if(pattern STREQUAL "!()")
    set(pattern "*")
  endif()
  strata_check(${name} ${ARGN} -j1 --filter "*/${pattern}")
  set_tests_properties(${name} PROPERTIES FAIL_REGULAR_EXPRESSION "Synthesis: Tested: 0 ")
endfunction()

# strata_fuzzer(NAME ROUNDS n DEPS … [PRIVATE_OF dir…]): tests/fuzz/NAME.c, which ctest runs for a few seconds; more by `NAME ROUNDS SEED`.
function(strata_fuzzer name)
  cmake_parse_arguments(A "" "ROUNDS" "DEPS;PRIVATE_OF" ${ARGN})
  add_executable(${name} ${CMAKE_SOURCE_DIR}/tests/fuzz/${name}.c)
  foreach(dir IN LISTS A_PRIVATE_OF)
    target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/${dir}/src)
  endforeach()
  target_link_libraries(${name} PRIVATE fuzz ${A_DEPS})
  strata_check(${name} COMMAND $<TARGET_FILE:${name}> ${A_ROUNDS} NEEDS ${name})
endfunction()
