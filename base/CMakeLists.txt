find_library(SNAPPY_LIBRARY snappy REQUIRED)
strata_library(base SOURCES src/status.c src/heap.c src/arena.c src/bytes.c src/calendar.c src/codec.c src/correct.c src/escape.c src/hex.c src/snappy.c src/units.c
  DEPS PkgConfig::ISAL ${SNAPPY_LIBRARY})
target_compile_options(base PRIVATE ${STRATA_OPTIMIZED})
