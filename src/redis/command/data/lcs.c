/*
 * LCS: the longest common subsequence of two strings, by the textbook table
 * of lengths (Wagner and Fischer 1974), then a walk back through it.
 *
 *   length[i][j] = LCS of the first i bytes of a and the first j of b
 *
 * Of the table one row is kept, and a bit for each place: where the walk goes
 * on. What is refused as too large is what Redis refuses.
 */
#include "base/memory.h"
#include "redis/command/data.h"

struct lcs {
    struct bytes a, b;
    uint32_t *row; /* owned; the last one of b.size + 1 lengths */
    uint8_t *ups;  /* owned; a.size * b.size bits: the length above is greater
                    * than that on the left. NULL: nobody walks back */
    bool wants_length, wants_ranges, with_lengths;
    int64_t least; /* shorter ranges are not shown */
};

/* A run of equal bytes. */
struct run {
    size_t a_start, b_start, size;
};

static bool
goes_up(const struct lcs *lcs, size_t i, size_t j)
{
    size_t at = (i - 1) * lcs->b.size + j - 1;

    return lcs->ups[at / 8] >> at % 8 & 1;
}

static bool
parse_options(struct cmd_call *call, struct lcs *lcs)
{
    uint32_t i;

    for (i = 3; i < call->arg_count; i++) {
        if (cmd_arg_is(call, i, "idx")) {
            lcs->wants_ranges = true;
        } else if (cmd_arg_is(call, i, "len")) {
            lcs->wants_length = true;
        } else if (cmd_arg_is(call, i, "withmatchlen")) {
            lcs->with_lengths = true;
        } else if (cmd_arg_is(call, i, "minmatchlen") &&
                   i + 1 < call->arg_count) {
            if (!cmd_int_arg(call, ++i, &lcs->least)) return false;
        } else {
            data_syntax_error(call);
            return false;
        }
    }
    if (!lcs->wants_ranges || !lcs->wants_length) return true;
    reply_error(call->reply, "ERR If you want both the length and indexes, "
                             "please just use IDX.");
    return false;
}

/* The row of the first i bytes of a, from the one before. */
static void
next_row(const struct lcs *lcs, size_t i)
{
    size_t at = (i - 1) * lcs->b.size, j;
    uint32_t left = 0, before = 0; /* above the one on the left */

    for (j = 1; j <= lcs->b.size; j++, at++) {
        uint32_t up = lcs->row[j];

        if (lcs->a.data[i - 1] == lcs->b.data[j - 1]) {
            left = before + 1;
        } else if (up > left) {
            left = up;
            if (lcs->ups != NULL) lcs->ups[at / 8] |= (uint8_t)(1 << at % 8);
        }
        before = up;
        lcs->row[j] = left;
    }
}

static bool
make_table(struct cmd_call *call, struct lcs *lcs)
{
    uint64_t cells, bits = (uint64_t)lcs->a.size * lcs->b.size;
    size_t i;

    if (lcs->a.size >= UINT32_MAX - 1 || lcs->b.size >= UINT32_MAX - 1) {
        reply_error(call->reply, "ERR String too long for LCS");
        return false;
    }
    cells = ((uint64_t)lcs->a.size + 1) * ((uint64_t)lcs->b.size + 1);
    if (cells > (uint64_t)data_max_bytes(call) / sizeof(*lcs->row)) {
        reply_error(call->reply, "ERR Insufficient memory, transient memory "
                                 "for LCS exceeds proto-max-bulk-len");
        return false;
    }
    if (!effects_borrow(call, lcs->b.size * sizeof(*lcs->row) +
                                  (lcs->wants_length ? 0 : bits / 8))) {
        data_no_memory(call);
        return false;
    }
    lcs->row = mem_try((lcs->b.size + 1) * sizeof(*lcs->row));
    if (!lcs->wants_length) lcs->ups = mem_try(bits / 8 + 1);
    if (lcs->row == NULL || (lcs->ups == NULL && !lcs->wants_length)) {
        reply_error(call->reply, "ERR Insufficient memory, failed allocating "
                                 "transient memory for LCS");
        return false;
    }
    memset(lcs->row, 0, (lcs->b.size + 1) * sizeof(*lcs->row));
    if (lcs->ups != NULL) memset(lcs->ups, 0, bits / 8 + 1);
    for (i = 1; i <= lcs->a.size; i++)
        next_row(lcs, i);
    return true;
}

/*
 * The next run of equal bytes on the way back from (i, j), which it moves to
 * the run's start; false at the end.
 */
static bool
next_run(const struct lcs *lcs, size_t *i, size_t *j, struct run *run)
{
    *run = (struct run){0};
    while (*i > 0 && *j > 0) {
        if (lcs->a.data[*i - 1] == lcs->b.data[*j - 1]) {
            (*i)--;
            (*j)--;
            run->size++;
        } else if (run->size > 0) {
            break;
        } else if (goes_up(lcs, *i, *j)) {
            (*i)--;
        } else {
            (*j)--;
        }
    }
    run->a_start = *i;
    run->b_start = *j;
    return run->size > 0;
}

static void
reply_range(struct reply *reply, size_t start, size_t size)
{
    reply_array(reply, 2);
    reply_int(reply, (int64_t)start);
    reply_int(reply, (int64_t)(start + size - 1));
}

static void
reply_ranges(struct cmd_call *call, const struct lcs *lcs)
{
    size_t i = lcs->a.size, j = lcs->b.size, place;
    int64_t count = 0;
    struct run run;

    reply_map(call->reply, 2);
    reply_bulk_str(call->reply, "matches");
    place = reply_defer(call->reply);
    while (next_run(lcs, &i, &j, &run)) {
        if ((int64_t)run.size < lcs->least) continue;
        reply_array(call->reply, lcs->with_lengths ? 3 : 2);
        reply_range(call->reply, run.a_start, run.size);
        reply_range(call->reply, run.b_start, run.size);
        if (lcs->with_lengths) reply_int(call->reply, (int64_t)run.size);
        count++;
    }
    reply_set_array(call->reply, place, count);
    reply_bulk_str(call->reply, "len");
    reply_int(call->reply, lcs->row[lcs->b.size]);
}

static void
reply_text(struct cmd_call *call, const struct lcs *lcs)
{
    struct buf *text = &call->env->scratch;
    size_t i = lcs->a.size, j = lcs->b.size;
    size_t size = lcs->row[j], at = size;
    struct run run;

    text->used = 0;
    if (buf_reserve(text, size + 1) != ERR_OK) {
        data_no_memory(call);
        return;
    }
    while (next_run(lcs, &i, &j, &run)) {
        ASSERT(run.size <= at);
        at -= run.size;
        memcpy(text->data + at, lcs->a.data + run.a_start, run.size);
    }
    ASSERT(at == 0);
    reply_bulk(call->reply, bytes_of(text->data, size));
}

static bool
read_side(struct cmd_call *call, const struct store_key *key,
          struct bytes *text, char scratch[OBJECT_TEXT_ROOM])
{
    struct object *object = cmd_read(call, key);

    *text = bytes_of("", 0);
    if (object == NULL) return true;
    if (object_type(object) == TYPE_STRING) {
        if (!data_is_whole(call, object)) return false;
        *text = object_text(object, scratch);
        return true;
    }
    reply_error(call->reply,
                "ERR The specified keys must contain string values");
    return false;
}

void
data_lcs(struct cmd_call *call)
{
    char a_scratch[OBJECT_TEXT_ROOM], b_scratch[OBJECT_TEXT_ROOM];
    struct store_key second = cmd_key(call, 2);
    struct lcs lcs = {0};

    if (!read_side(call, &call->key, &lcs.a, a_scratch)) return;
    if (!read_side(call, &second, &lcs.b, b_scratch)) return;
    if (!parse_options(call, &lcs)) return;
    if (!make_table(call, &lcs)) {
        /* replied */
    } else if (lcs.wants_ranges) {
        reply_ranges(call, &lcs);
    } else if (lcs.wants_length) {
        reply_int(call->reply, lcs.row[lcs.b.size]);
    } else {
        reply_text(call, &lcs);
    }
    mem_free(lcs.row);
    mem_free(lcs.ups);
    effects_repay(call);
    data_trim_scratch(call);
}
