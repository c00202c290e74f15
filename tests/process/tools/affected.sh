#!/usr/bin/env bash
# A change selects each test that it can affect, and no other one whose inputs are known. The project is a small one with Strata's own CMake functions.
# shellcheck source=expect.sh
. "$(dirname "$0")/expect.sh"
git init --quiet
mkdir tests
echo 'int shared(void);' >shared.h
printf '#include "shared.h"\nint shared(void) { return 0; }\n' >shared.c
printf '#include "../shared.h"\nint main(void) { return shared(); }\n' | tee tests/user.c >tests/daemon.c
echo 'int main(void) { return 0; } /* It reads guide.md. */' >tests/reader.c
echo 'int main(void) { return 0; }' >tests/undeclared.c
touch guide.md other.md data.bin tests/story.sh tests/check.sh
cat >CMakeLists.txt <<TXT
cmake_minimum_required(VERSION 4.4)
project(small C)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY \${CMAKE_BINARY_DIR}/bin)
enable_testing()
include($repo/cmake/StrataTest.cmake)
add_library(shared STATIC shared.c)
foreach(program user daemon reader undeclared)
  add_executable(\${program} tests/\${program}.c)
endforeach()
target_link_libraries(user shared)
target_link_libraries(daemon shared)
add_dependencies(reader user)
strata_check(user COMMAND user NEEDS user)
strata_check(reader COMMAND reader NEEDS reader)
strata_check(story COMMAND sh \${CMAKE_SOURCE_DIR}/tests/story.sh NEEDS daemon LABEL process)
strata_check(checkout COMMAND sh \${CMAKE_SOURCE_DIR}/tests/check.sh)
TXT
git add .
cmake -S . -B build -G Ninja >/dev/null
ninja -C build >/dev/null

while IFS='|' read -r files wanted; do
  # shellcheck disable=SC2086 # several files
  got=$(tools/affected-tests build $files | xargs)
  [ "$got" = "$wanted" ] || fail "a change of $files affects \"$got\" instead of \"$wanted\""
done <<'CASES'
shared.c|user story checkout
shared.h|user story checkout
tests/user.c|user checkout
tests/daemon.c|story checkout
tests/user.c tests/reader.c|user reader checkout
tests/undeclared.c|story checkout
tests/story.sh|story checkout
other.md|story checkout
guide.md|reader story checkout
data.bin|user reader story checkout
deleted.c|user reader story checkout
CMakeLists.txt|user reader story checkout
CASES
refuses 'there is no build in absent' tools/affected-tests absent shared.c
