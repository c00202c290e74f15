/* verdict.h: a verdict in the making, for the files that hold its rules. All of it is pure. */
#ifndef CONSOLE_VERDICT_H
#define CONSOLE_VERDICT_H

#include "evidence.h"

typedef CONSOLE_PB(Finding) console__finding;

enum { SATURATED_PERCENT = 90 }; /* of a thread's time, or of a machine's cores */

struct verdict {
    const struct console__evidence *seen;
    struct base_arena *arena;
    CONSOLE_PB(Status) * status;
};
#define TEXT(v, ...) base_arena_printf((v)->arena, __VA_ARGS__)
#define STR(v, data) base_bytes_cstr((v)->arena, ch_bytes_of(data))

/* As a Finding. Every text but the advice is needed. */
struct message {
    const char *name;
    CONSOLE_PB(Severity) severity;
    const char *subject, *text, *cause, *command, *page;
    /* Not NULL: this is a consequence of that one, which gets at least this severity. */
    console__finding *under;
    const char *advice; /* or NULL */
};
/* Adds a message. Beyond a few of one name, the last of them lists the others. */
void console__say(struct verdict *v, struct message message);
#define SAY(v, ...) console__say((v), (struct message){ __VA_ARGS__ })
/* The first message of this name, and of this subject unless that is NULL. NULL: there is none. */
console__finding *console__said(const struct verdict *v, const char *name, const char *subject);
/* NULL: there is none. */
const struct console__reading *console__reading(const struct verdict *v,
                                                enum console__figure figure, const char *subject,
                                                const char *detail);
/* The console's page of a process. */
const char *console__page_of(struct verdict *v, const char *process);

/* The rules. Causes come first, so that later rules can put consequences under them. */
void console__judge_partial(struct verdict *v); /* partial.c: degraded machines, cut links */
void console__judge_parts(struct verdict *v);   /* parts.c: machines, tasks, groups, copies */
void console__judge_space(struct verdict *v);   /* space.c: disks and memory, now and later */
void console__judge_damage(struct verdict *v);  /* damage.c: what a recovery has lost */
void console__judge_work(struct verdict *v);    /* work.c: troubles, index builds, backups */
void console__judge_views(struct verdict *v);   /* views.c: materialized views */
void console__judge_load(struct verdict *v);    /* load.c: slow disks, keys, projects, CPU */
void console__judge_threads(struct verdict *v); /* threads.c, for load.c: the limiting thread */

/* next_failure.c */
void console__judge_next_failure(struct verdict *v);
/* How many more machines with blockservers may fail. An append needs two, where there are two. */
int console__blockservers_spare(const console_blocks *blocks);

/* The message about a machine, link or storage task that has failed. NULL: none has. */
console__finding *console__outage(const struct verdict *v);
bool console__is_cut_link(const PROCESS_PB(Trouble) * trouble);
bool console__is_hot(const CONSOLE_PB(HotKey) * key);

#endif
