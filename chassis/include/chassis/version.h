/* chassis/version.h: this program's version, and what it may write.
 *
 * During an upgrade two versions share a cell, and the cell may go back to the older one. So each
 * change of a format belongs to a feature level. A program reads all levels up to its own, and
 * writes only those up to the cell's:
 *
 *     if (ch_cell_level(env) >= 8)
 *         write_the_new_way();
 *
 * No program works in a cell below the floor, so none has to write the formats of those levels.
 * `strata upgrade finish` and `strata upgrade offline` raise the cell's level.
 * docs/internals/hacking.md says how to change a format. No function here waits. */
#ifndef CHASSIS_VERSION_H
#define CHASSIS_VERSION_H

#include "chassis/proto.h"

struct ch_env;

/* The mark, the level, a space and the version. Tools find this text in a program's file without
 * running it. */
#define CH_STAMP_MARK "@(#)strata level "
const char *ch_stamp(void);
/* "0.2.0-20261217.2104.6765b7421" */
const char *ch_version(void);
uint32_t ch_program_level(void);
/* The name that holds the cell's version, "OLD NEW" during an upgrade; %s is the cell. */
#define CH_VERSION_NAME "/%s/settings/version"

/* The level of the previous release, from which a cell can upgrade while it serves. */
enum { CH_LEVEL_FLOOR = 7 };
/* The cell's level, as far as this process has heard, and at least the floor. It may be too low for
 * a moment after the level has risen. It is never too high, because a service does not start in a
 * cell below the floor. */
uint32_t ch_cell_level(const struct ch_env *env);
/* The name that holds the cell's level in decimal digits; %s is the cell. Without it: level 1. */
#define CH_LEVEL_NAME "/%s/settings/level"
/* The level that a value of that name says. Any other text says level 1. */
uint32_t ch_level_parse(struct base_bytes value);
/* Takes note of that name's value. Every service with --names does so by itself. */
void ch_cell_level_learn(struct ch_env *env, struct base_bytes value);

/* The level that a reader of a message needs. A field or enum value says its level by its number:
 * 200 to 299 belong to level 2, 300 to 399 to level 3, and those below 200 to level 1.
 * CH_LEVEL_UNKNOWN: the message has one that this program does not know, or does not decode. */
enum { CH_LEVEL_UNKNOWN = INT32_MAX };
uint32_t ch_message_level(const ProtobufCMessage *message);
uint32_t ch_encoded_level(const ProtobufCMessageDescriptor *descriptor, struct base_bytes bytes);
/* FAILED_PRECONDITION, with the way out, while the cell is below the level that `what` needs. */
struct base_status ch_level_needed(const struct ch_env *env, uint32_t level,
                                   const char *what) BASE_MUST_CHECK;
/* FAILED_PRECONDITION when this program cannot read something of that level. */
struct base_status ch_level_readable(uint32_t level) BASE_MUST_CHECK;

#endif
