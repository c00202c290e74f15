# The script that `cmake --install` runs. packages/build runs it too, once for each component:
#   programs  the files of one version. Several versions can be installed side by side.
#   shared    the files that a host has once: the link to the command, the manual, the sample data.
# It is a script, and no list of install() rules, because it asks the built command for the version,
# the man page and the completions. STRATA_BIN is the directory of the built binaries.
cmake_policy(VERSION 4.4)
get_filename_component(repo "${CMAKE_CURRENT_LIST_DIR}" DIRECTORY)
get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)

# install_output(PATH ARGUMENT…): installs what the command prints with these arguments.
macro(install_output path)
  set(file "$ENV{DESTDIR}${prefix}/${path}")
  get_filename_component(directory "${file}" DIRECTORY)
  file(MAKE_DIRECTORY "${directory}")
  execute_process(COMMAND "${STRATA_BIN}/strata" ${ARGN} OUTPUT_FILE "${file}"
                  COMMAND_ERROR_IS_FATAL ANY)
  file(CHMOD "${file}" PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
  list(APPEND CMAKE_INSTALL_MANIFEST_FILES "${prefix}/${path}")
endmacro()

file(STRINGS "${STRATA_BIN}/programs.txt" programs)
list(TRANSFORM programs PREPEND "${STRATA_BIN}/")
foreach(program IN LISTS programs)
  if(NOT EXISTS "${program}")
    message(FATAL_ERROR "${program} is not built yet. Build the target `programs` first.")
  endif()
endforeach()
execute_process(COMMAND "${STRATA_BIN}/strata" --version OUTPUT_VARIABLE version
                COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCH "[0-9][0-9.]*" version "${version}")

# The command looks for the other binaries, the job files and the templates beside itself.
if(NOT CMAKE_INSTALL_COMPONENT OR CMAKE_INSTALL_COMPONENT STREQUAL "programs")
  set(lib "${prefix}/lib/strata/${version}")
  file(INSTALL ${programs} DESTINATION "${lib}" TYPE PROGRAM)
  file(INSTALL "${STRATA_BIN}/programs.txt" "${STRATA_BIN}/new-service" DESTINATION "${lib}")
  file(INSTALL "${repo}/jobs" DESTINATION "${lib}" FILES_MATCHING PATTERN "*.yaml")
endif()

if(NOT CMAKE_INSTALL_COMPONENT OR CMAKE_INSTALL_COMPONENT STREQUAL "shared")
  file(MAKE_DIRECTORY "$ENV{DESTDIR}${prefix}/bin")
  file(CREATE_LINK "../lib/strata/${version}/strata" "$ENV{DESTDIR}${prefix}/bin/strata" SYMBOLIC)
  list(APPEND CMAKE_INSTALL_MANIFEST_FILES "${prefix}/bin/strata")
  install_output(share/man/man1/strata.1 manual man)
  install_output(share/bash-completion/completions/strata completion bash)
  install_output(share/zsh/site-functions/_strata completion zsh)
  file(INSTALL "${repo}/console/monitoring/" "${repo}/samples" DESTINATION "${prefix}/share/strata"
       PATTERN node_modules EXCLUDE PATTERN make-cities.js EXCLUDE)

  # The pages keep their places, and the layers' READMEs come along, so that links between them work.
  file(GLOB pages RELATIVE "${repo}" "${repo}/*.md" "${repo}/*/*.md" "${repo}/console/*/*.md")
  list(FILTER pages EXCLUDE REGEX "^(build|docs)/")
  foreach(page IN LISTS pages)
    get_filename_component(directory "${prefix}/share/doc/strata/${page}" DIRECTORY)
    file(INSTALL "${repo}/${page}" DESTINATION "${directory}")
  endforeach()
  file(INSTALL "${repo}/docs" DESTINATION "${prefix}/share/doc/strata")
endif()
