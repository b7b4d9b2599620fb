/*
 * A member's state is its health, or its phase while it is up. Recording starts
 * when this node first serves, because until then it knows little of the rest.
 */
#include "admin/transitions.h"

enum { CLOCK_SLACK_S = 5 }; /* by which an age may seem to fall */

static const char *
text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text != NULL ? text : "";
}

static json_int_t
int_of(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static bool
is(const char *state, const char *name)
{
    return strcmp(state, name) == 0;
}

static const char *
state_of(const json_t *row)
{
    const char *health = text_of(row, "health");

    return is(health, "up") ? text_of(row, "phase") : health;
}

static bool
is_silent(const char *state)
{
    return is(state, "suspect") || is(state, "down");
}

/* Return the event between two rows of a member, or NULL. `before` is NULL for
 * a new member. */
static const char *
action_between(const json_t *before, const json_t *now)
{
    const char *from = state_of(before), *to = state_of(now);

    if (is_silent(to) || is(to, "removed")) return is(from, to) ? NULL : to;
    if (before == NULL || is(from, "fresh"))
        return is(to, "fresh")     ? NULL
               : is(to, "joining") ? "joining"
                                   : "joined";
    if (is_silent(from)) return "up";
    if (int_of(now, "age_s") + CLOCK_SLACK_S < int_of(before, "age_s"))
        return "restarted";
    if (is(from, to)) return NULL;
    if (is(from, "joining")) return "joined";
    if (is(to, "probation")) return "probation";
    return is(from, "probation") && is(to, "normal") ? "stable" : NULL;
}

/* A suspicion that is confirmed becomes the failure, and keeps its time. */
static bool
confirm_suspicion(const json_t *events, json_int_t number)
{
    size_t i = json_array_size(events);

    while (i-- > 0) {
        json_t *event = json_array_get(events, i);

        if (int_of(event, "number") != number) continue;
        return is(text_of(event, "action"), "suspect") &&
               json_object_set_new(event, "action", json_string("down")) == 0;
    }
    return false;
}

static void
record(json_t *events, const char *action, const json_t *row, int64_t wall_ms)
{
    json_int_t number = int_of(row, "number");

    if (action == NULL ||
        (is(action, "down") && confirm_suspicion(events, number)))
        return;
    if (json_array_size(events) == TRANSITIONS_MAX)
        (void)json_array_remove(events, 0);
    (void)json_array_append_new(events, json_pack("{s:I,s:s,s:I}", "time_ms",
                                                  (json_int_t)wall_ms, "action",
                                                  action, "number", number));
}

/* Return this node's row if it has begun to serve. */
static const json_t *
find_serving_self(const json_t *rows)
{
    size_t i;

    for (i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);

        if (json_is_true(json_object_get(row, "self")))
            return is(state_of(row), "fresh") ? NULL : row;
    }
    return NULL;
}

void
transitions_note(struct transitions *transitions, const json_t *rows,
                 int64_t wall_ms)
{
    const json_t *self = find_serving_self(rows);
    bool is_first = transitions->states == NULL;
    size_t i;

    if (self == NULL) return;
    if (is_first) {
        transitions->states = json_object();
        transitions->events = json_array();
        record(transitions->events, "started", self, wall_ms);
    }
    for (i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *id = text_of(row, "id");

        if (row != self && int_of(row, "number") == 0) continue;
        if (!is_first)
            record(
                transitions->events,
                action_between(json_object_get(transitions->states, id), row),
                row, wall_ms);
        (void)json_object_set_new(transitions->states, id,
                                  json_pack("{s:s,s:s,s:I}", "health",
                                            text_of(row, "health"), "phase",
                                            text_of(row, "phase"), "age_s",
                                            int_of(row, "age_s")));
    }
}

json_t *
transitions_events(const struct transitions *transitions)
{
    return transitions->events != NULL ? json_incref(transitions->events)
                                       : json_array();
}

void
transitions_deinit(struct transitions *transitions)
{
    json_decref(transitions->states);
    json_decref(transitions->events);
}
