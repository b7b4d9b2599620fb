/*
 * INCREX of Redis 8.8: an increment with bounds and an expiry time.
 */
#include "base/number.h"
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/data/string_inside.h"
#include "redis/command/notify.h"

#include <float.h>
#include <math.h>
#include <stdckdint.h>

/* The member in use depends on BYFLOAT. */
struct number {
    int64_t integer;
    long double real;
};

struct increment {
    bool is_float, saturates, persists, needs_no_expiry;
    /* Argument indexes of the options' values; 0: not given. */
    uint32_t amount_at, least_at, most_at, expiry_at;
    enum data_expiry expiry;
    struct number amount, least, most;
    int64_t expire_ms;
};

struct outcome {
    struct number value, applied;
    bool is_rejected; /* out of bounds: `value` is the old one */
};

/* ---- arguments ---- */

static bool
parse_number(struct cmd_call *call, const struct increment *increment,
             uint32_t at, const char *name, struct number *number)
{
    if (at == 0 || (increment->is_float
                        ? number_parse_float(call->args[at], &number->real)
                        : number_parse_int(call->args[at], &number->integer)))
        return true;
    reply_errorf(call->reply, "ERR %s is not %s", name,
                 increment->is_float ? "a valid float"
                                     : "an integer or out of range");
    return false;
}

static bool
take_flag(const struct cmd_call *call, uint32_t at, const char *name,
          bool *flag)
{
    if (*flag || !cmd_arg_is(call, at, name)) return false;
    *flag = true;
    return true;
}

static bool
take_value(const struct cmd_call *call, uint32_t *at, const char *name,
           uint32_t *value_at)
{
    if (*value_at != 0 || *at + 1 == call->arg_count ||
        !cmd_arg_is(call, *at, name))
        return false;
    *value_at = ++*at;
    return true;
}

static bool
take_expiry(const struct cmd_call *call, uint32_t *at,
            struct increment *increment)
{
    static const char *const names[] = {[DATA_EX] = "ex",
                                        [DATA_PX] = "px",
                                        [DATA_EXAT] = "exat",
                                        [DATA_PXAT] = "pxat"};
    size_t i;

    if (increment->persists) return false;
    for (i = 0; i < ARRAY_LEN(names); i++) {
        if (!take_value(call, at, names[i], &increment->expiry_at)) continue;
        increment->expiry = (enum data_expiry)i;
        return true;
    }
    return take_flag(call, *at, "enx", &increment->needs_no_expiry) ||
           (increment->expiry_at == 0 && !increment->needs_no_expiry &&
            take_flag(call, *at, "persist", &increment->persists));
}

static bool
parse_option(struct cmd_call *call, uint32_t *at, struct increment *increment)
{
    if (take_value(call, at, "byint", &increment->amount_at) ||
        take_value(call, at, "byfloat", &increment->amount_at)) {
        increment->is_float = cmd_arg_is(call, *at - 1, "byfloat");
        return parse_number(call, increment, *at, "Increment",
                            &increment->amount) &&
               (!isinf(increment->amount.real) ||
                arguments_fail(call,
                               "ERR BYFLOAT increment cannot be Infinity"));
    }
    return take_value(call, at, "lbound", &increment->least_at) ||
           take_value(call, at, "ubound", &increment->most_at) ||
           take_flag(call, *at, "saturate", &increment->saturates) ||
           take_expiry(call, at, increment) || arguments_syntax_error(call);
}

static bool
parse_increment(struct cmd_call *call, struct increment *increment)
{
    uint32_t at;

    *increment = (struct increment){.amount.integer = 1,
                                    .least = {INT64_MIN, -LDBL_MAX},
                                    .most = {INT64_MAX, LDBL_MAX}};
    for (at = 2; at < call->arg_count; at++) {
        if (!parse_option(call, &at, increment)) return false;
    }
    if (!parse_number(call, increment, increment->least_at, "LBOUND",
                      &increment->least) ||
        !parse_number(call, increment, increment->most_at, "UBOUND",
                      &increment->most))
        return false;
    if (increment->least.integer > increment->most.integer ||
        increment->least.real > increment->most.real)
        return arguments_fail(call, "ERR LBOUND can't be greater than UBOUND");
    if (increment->expiry_at != 0) {
        return data_expiry_arg(call, call->args[increment->expiry_at],
                               increment->expiry, &increment->expire_ms);
    }
    return !increment->needs_no_expiry ||
           arguments_fail(call, "ERR ENX flag requires an expiration");
}

/* ---- arithmetic ---- */

static bool
add_integer(struct cmd_call *call, const struct increment *increment,
            const struct object *object, struct outcome *outcome)
{
    int64_t least = increment->least.integer, most = increment->most.integer;
    int64_t amount = increment->amount.integer, old = 0, sum;
    bool overflows;

    if (object != NULL && !object_int(object, &old)) {
        data_number_error(call);
        return false;
    }
    overflows = ckd_add(&sum, old, amount);
    if (overflows || sum < least || sum > most) {
        outcome->is_rejected = !increment->saturates;
        sum = (overflows ? amount > 0 : sum > most) ? most : least;
    }
    outcome->value.integer = outcome->is_rejected ? old : sum;
    return !ckd_sub(&outcome->applied.integer, outcome->value.integer, old) ||
           arguments_fail(call, "ERR applied increment would overflow");
}

static bool
add_float(struct cmd_call *call, const struct increment *increment,
          const struct object *object, struct outcome *outcome)
{
    long double least = increment->least.real, most = increment->most.real;
    char scratch[OBJECT_TEXT_ROOM];
    long double old = 0, sum;

    if (object != NULL &&
        !number_parse_float(object_text(object, scratch), &old))
        return arguments_fail(call, "ERR value is not a valid float");
    if (isinf(old)) return arguments_fail(call, "ERR value cannot be Infinity");
    sum = old + increment->amount.real;
    if (isinf(sum) || sum < least || sum > most) {
        outcome->is_rejected = !increment->saturates;
        sum = (isinf(sum) ? sum > 0 : sum > most) ? most : least;
    }
    outcome->value.real = outcome->is_rejected ? old : sum;
    outcome->applied.real = outcome->value.real - old;
    return !isinf(outcome->applied.real) ||
           arguments_fail(call, "ERR applied increment would be Infinity");
}

/* ---- the write ---- */

static struct bytes
format_number(char text[NUMBER_FLOAT_ROOM], const struct increment *increment,
              struct number number)
{
    return bytes_of(text, increment->is_float
                              ? number_format_float(text, number.real)
                              : number_format_int(text, number.integer));
}

static void
reply_number(struct reply *reply, const struct increment *increment,
             struct number number)
{
    char text[NUMBER_FLOAT_ROOM];

    if (increment->is_float) {
        reply_double_text(reply, format_number(text, increment, number));
    } else {
        reply_int(reply, number.integer);
    }
}

/* Return false after replying with an error. */
static bool
store_number(struct cmd_call *call, const struct increment *increment,
             bool had_expiry, struct number value)
{
    bool expires = increment->expiry_at != 0 &&
                   !(increment->needs_no_expiry && had_expiry);
    char text[NUMBER_FLOAT_ROOM];
    struct store_write write = {
        .parts = {format_number(text, increment, value)},
        .part_count = 1,
        .is_text = increment->is_float,
        .expire = increment->persists ? EXPIRE_NONE : EXPIRE_KEEP};

    if (expires && data_has_passed(call, increment->expire_ms)) {
        (void)store_delete(call->store, &call->key, call->wall_ms);
        return true;
    }
    if (expires) {
        write.expire = EXPIRE_AT;
        write.expire_ms = increment->expire_ms;
    }
    if (store_put(call->store, &call->key, &write, call->wall_ms, NULL) !=
        ERR_OK) {
        data_no_memory(call);
        return false;
    }
    notify_event(call, EVENTS_STRING,
                 increment->is_float ? "incrbyfloat" : "incrby", &call->key);
    if (expires || (increment->persists && had_expiry)) {
        notify_event(call, EVENTS_GENERIC, expires ? "expire" : "persist",
                     &call->key);
    }
    return true;
}

void
string_increx(struct cmd_call *call)
{
    struct outcome outcome = {0};
    struct increment increment;
    const struct object *object;

    if (!parse_increment(call, &increment)) return;
    object = cmd_peek(call, &call->key);
    if ((object != NULL && !data_is_text(call, object)) ||
        !(increment.is_float ? add_float : add_integer)(call, &increment,
                                                        object, &outcome))
        return;
    if (!outcome.is_rejected &&
        !store_number(call, &increment,
                      object != NULL && object_expiry_ms(object) != 0,
                      outcome.value))
        return;
    reply_array(call->reply, 2);
    reply_number(call->reply, &increment, outcome.value);
    reply_number(call->reply, &increment, outcome.applied);
}
