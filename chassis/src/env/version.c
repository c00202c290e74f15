/* version.c: versions and feature levels (see version.h). */
#include "chassis/version.h"

#include <stdlib.h>

#include "env_int.h"
#include "proto/proto_slot.h"

enum { NUMBERS_PER_LEVEL = 100, LEVEL_DIGITS_MAX = 6 };

static uint32_t max(uint32_t a, uint32_t b)
{
    return a > b ? a : b;
}

/* This is a test's stamp. A program has its own (cmake/version.c.in). */
__attribute__((weak)) const char *ch_stamp(void)
{
    return CH_STAMP_MARK NEWEST_LEVEL " test";
}

const char *ch_version(void)
{
    return strrchr(ch_stamp(), ' ') + 1;
}

uint32_t ch_program_level(void)
{
    return (uint32_t)atoi(ch_stamp() + strlen(CH_STAMP_MARK));
}

uint32_t ch_cell_level(const struct ch_env *env)
{
    return max(env->cell_level, CH_LEVEL_FLOOR);
}

struct base_status ch_level_needed(const struct ch_env *env, uint32_t level, const char *what)
{
    if (ch_cell_level(env) >= level)
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "%s needs feature level %u, and the cluster is at %u; its administrator "
        "raises it by strata upgrade finish",
        what, level, ch_cell_level(env));
}

uint32_t ch_level_parse(struct base_bytes value)
{
    uint32_t level = 0;

    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] < '0' || value.data[i] > '9' || i == LEVEL_DIGITS_MAX)
            return 1;
        level = level * 10 + (uint32_t)(value.data[i] - '0');
    }
    return max(level, 1);
}

void ch_cell_level_learn(struct ch_env *env, struct base_bytes value)
{
    env->cell_level = max(env->cell_level, ch_level_parse(value));
}

static uint32_t value_level(const ProtobufCFieldDescriptor *field, const void *slot)
{
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return ch_message_level(*(ProtobufCMessage *const *)slot);
    if (field->type != PROTOBUF_C_TYPE_ENUM)
        return 1;
    int number = *(const int *)slot;
    return protobuf_c_enum_descriptor_get_value(field->descriptor, number)
               ? (uint32_t)abs(number / NUMBERS_PER_LEVEL)
               : CH_LEVEL_UNKNOWN;
}

uint32_t ch_message_level(const ProtobufCMessage *message)
{
    uint32_t level = message->n_unknown_fields > 0 ? CH_LEVEL_UNKNOWN : 1;

    for (size_t f = 0; f < message->descriptor->n_fields; f++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[f];

        for (size_t i = 0, count = ch__slot_count(message, field); i < count; i++) {
            level = max(level, field->id / NUMBERS_PER_LEVEL);
            level = max(level, value_level(field, ch__slot_get(message, field, i)));
        }
    }
    return level;
}

uint32_t ch_encoded_level(const ProtobufCMessageDescriptor *descriptor, struct base_bytes bytes)
{
    struct base_arena arena = { 0 };
    ProtobufCMessage *message;
    uint32_t level = CH_LEVEL_UNKNOWN;

    if (base_status_drop(ch_proto_decode(descriptor, bytes, &arena, &message)) == BASE_OK)
        level = ch_message_level(message);
    base_arena_free(&arena);
    return level;
}

struct base_status ch_level_readable(uint32_t level)
{
    if (level <= ch_program_level())
        return BASE_STATUS_OK;
    return base_status_make(
        BASE_FAILED_PRECONDITION,
        "it needs a later version of Strata than %s, which has feature level %u", ch_version(),
        ch_program_level());
}
