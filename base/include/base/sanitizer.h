/* base/sanitizer.h: for code that reuses memory, which hides faults from AddressSanitizer.
 *
 * A pool of whole allocations keeps none if BASE_ASAN is 1. Its next user would unpoison an object
 * at once, whereas a freed one stays in quarantine. Other pools poison the bytes that nobody may
 * use. None of this generates code in other builds. */
#ifndef BASE_SANITIZER_H
#define BASE_SANITIZER_H

#if defined(__SANITIZE_ADDRESS__)
#define BASE_ASAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define BASE_ASAN 1
#endif
#endif

#ifdef BASE_ASAN
#include <sanitizer/asan_interface.h>
#define BASE_POISON(memory, size) __asan_poison_memory_region((memory), (size))
#define BASE_UNPOISON(memory, size) __asan_unpoison_memory_region((memory), (size))
#else
#define BASE_ASAN 0
#define BASE_POISON(memory, size) ((void)(memory), (void)(size))
#define BASE_UNPOISON(memory, size) ((void)(memory), (void)(size))
#endif

#endif
