/* views.c: the rules about materialized views. None is critical, because one project's query or
 * data can cause each of them. */
#include "verdict.h"

enum { STUCK_S = 10, BEHIND_S = 60 };

static const char COMMAND[] = "strata status --json", PAGE[] = "data/tables";

static void view_judge(struct verdict *v, const CONSOLE_PB(View) * view)
{
    const char *name = STR(v, view->name);

    if (view->problem.len && (!view->_lag_seconds_case || view->lag_seconds >= STUCK_S))
        SAY(v, "view_stuck", WARNING, name, TEXT(v, "view %s is not being updated", name),
            STR(v, view->problem), COMMAND, PAGE, .under = console__outage(v));
    else if (view->lag_seconds >= BEHIND_S)
        SAY(v, "view_behind", WARNING, name,
            TEXT(v, "view %s is %.0f s behind", name, view->lag_seconds),
            "it has a backlog of its table's changes",
            "strata metrics strata_tablet_view_lag_milliseconds --by process", PAGE);
    else if (view->filling)
        SAY(v, "view_filling", NOTE, name, TEXT(v, "view %s is being filled", name),
            TEXT(v, "%.0f %s done", view->filled_rows,
                 view->filled_rows == 1 ? "row is" : "rows are"),
            COMMAND, PAGE);
    if (view->failed_rows > 0)
        SAY(v, "view_rows_failed", NOTE, name,
            TEXT(v, "view %s leaves out %.0f row%s", name, view->failed_rows,
                 view->failed_rows > 1 ? "s" : ""),
            "its query fails on that data", COMMAND, PAGE);
}

void console__judge_views(struct verdict *v)
{
    const struct console__evidence *seen = v->seen;
    const struct console__reading *count = console__reading(v, VIEWS, "", "");

    if (seen->views_unread && count && count->value > 0)
        SAY(v, "views_unread", WARNING, seen->cell,
            "the states of the materialized views cannot be read", seen->views_unread, "strata ps",
            PAGE, .under = console__outage(v));
    if (!seen->views)
        return;
    v->status->views = seen->views->views;
    v->status->n_views = seen->views->n_views;
    for (size_t i = 0; i < seen->views->n_views; i++)
        view_judge(v, seen->views->views[i]);
}
