/* proto_slot.c: see proto_slot.h. */
#include "proto_slot.h"

/* protobuf-c casts each message's initializer to one type, so clang's UBSan would stop here. */
__attribute__((no_sanitize("function"))) ProtobufCMessage *ch__proto_new(
    const ProtobufCMessageDescriptor *descriptor, struct base_arena *arena)
{
    ProtobufCMessage *message = base_arena_alloc(arena, descriptor->sizeof_message);
    descriptor->message_init(message);
    return message;
}

static size_t capacity_for(size_t count)
{
    if (count <= 4)
        return count ? 4 : 0;
    return (size_t)2 << (63 - __builtin_clzll(count - 1));
}

void *ch__array_grow(void *array, size_t count, size_t more, size_t elem_size,
                     struct base_arena *arena)
{
    size_t have = capacity_for(count), need = capacity_for(count + more);
    if (need == have)
        return array;
    uint8_t *grown = base_arena_calloc(arena, need, elem_size);
    if (count)
        memcpy(grown, array, count * elem_size);
    return grown;
}

void *ch__slot_append(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field,
                      struct base_arena *arena)
{
    size_t *count = ch__slot_at(message, field->quantifier_offset), size = ch__slot_size(field);
    uint8_t **array = ch__slot_at(message, field->offset);
    *array = ch__array_grow(*array, *count, 1, size, arena);
    return *array + size * (*count)++;
}
