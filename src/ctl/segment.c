#include "ctl/segment.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/printable.h"
#include "storage/persist/inspect.h"

enum {
    KNOWN_MOST = 3,      /* entries that are named of one damaged range */
    KNOWN_KEY_MOST = 64, /* bytes of a key there */
    SET_LEAST = 1024,
    PAGE_BYTES = 4096,
    APPEND_BYTES_MAX = 4096, /* COPY_UNDER_LOCK in log/inside.h */
};

/* ---- keys ---- */

static void
put_hash(struct key_set *set, uint64_t hash)
{
    size_t at = (size_t)hash & (set->room - 1);

    while (set->hashes[at] != 0)
        at = (at + 1) & (set->room - 1);
    set->hashes[at] = hash;
}

static void
grow(struct key_set *set)
{
    struct key_set old = *set;
    size_t i;

    set->room = old.room > 0 ? 2 * old.room : SET_LEAST;
    set->hashes = mem_must_zero(set->room * sizeof(uint64_t));
    for (i = 0; i < old.room; i++) {
        if (old.hashes[i] != 0) put_hash(set, old.hashes[i]);
    }
    mem_free(old.hashes);
}

bool
key_set_add(struct key_set *set, uint32_t db, struct bytes key)
{
    uint64_t hash = hash_mix(hash_plain(key), db + 1) | 1;
    size_t at;

    if (set->count >= set->room / 2) grow(set);
    for (at = (size_t)hash & (set->room - 1); set->hashes[at] != 0;
         at = (at + 1) & (set->room - 1)) {
        if (set->hashes[at] == hash) return false;
    }
    set->hashes[at] = hash;
    set->count++;
    return true;
}

void
key_set_deinit(struct key_set *set)
{
    mem_free(set->hashes);
    *set = (struct key_set){0};
}

void
segment_put_key(struct buf *out, struct bytes key, size_t most)
{
    buf_must_add(out, "\"", 1);
    printable_add_name(out, bytes_of(key.data, min_u64(key.size, most)));
    buf_must_printf(out, "\"%s", key.size > most ? "..." : "");
}

/* ---- damage ---- */

struct known {
    struct buf *out;
    uint32_t count;
};

static void
name_entry(void *self, const struct frame_summary *words)
{
    struct known *known = self;
    const char *name = journal_kind_name(words->kind);

    if (name == NULL || known->count++ >= KNOWN_MOST) return;
    buf_must_printf(known->out, "%s%s", known->out->used > 0 ? ", " : "", name);
    if (!words->has_key) return;
    buf_must_add(known->out, " ", 1);
    segment_put_key(known->out, words->key, KNOWN_KEY_MOST);
    if (words->db > 0)
        buf_must_printf(known->out, " of database %u", words->db);
}

/*
 * Mostly a bit is wrong, of one frame: its head still tells where it ends, or
 * its payload what it was about. Of several that are damaged in a row each one
 * leads to the next. `is_end`: the last of them may go on behind the file.
 */
static void
find_known(struct bytes segment, struct log_range range, bool is_end,
           struct buf *out)
{
    struct known known = {.out = out};
    size_t at = range.from, end = is_end ? segment.size : range.to;

    while (at + LOG_FRAME_BYTES <= range.to) {
        const char *head = segment.data + at;
        size_t size = bytes_little(head + 8, 4);
        size_t left = end - at - LOG_FRAME_BYTES;
        struct log_frame frame = {.slot = (uint16_t)bytes_little(head + 12, 2),
                                  .kind = (uint8_t)head[14]};

        if (journal_kind_name(frame.kind) == NULL) break;
        if (size > left && !is_end) break;
        if (size > left) size = left;
        frame.payload = bytes_of(head + LOG_FRAME_BYTES, size);
        (void)inspect_frame(&frame, name_entry, &known);
        at += LOG_FRAME_BYTES + size;
    }
    if (known.count > KNOWN_MOST)
        buf_must_printf(out, " and %u more", known.count - KNOWN_MOST);
}

static void
add_damage(struct segment *segment, struct bytes bytes, enum damage_kind kind,
           struct log_range range)
{
    struct buf known = {0};

    if (kind == DAMAGE_ENTRIES || kind == DAMAGE_END)
        find_known(bytes, range, kind == DAMAGE_END, &known);
    segment->damages = mem_must_array(
        segment->damages, segment->damage_count + 1, sizeof(*segment->damages));
    segment->damages[segment->damage_count++] = (struct damage){
        .kind = kind,
        .at = range.from,
        .bytes = range.to - range.from,
        .known = mem_must_text(known.used > 0 ? known.data : "", known.used),
    };
    buf_deinit(&known);
}

/* ---- frames ---- */

struct count {
    struct segment *segment;
    const struct segment_look *look;
    struct key_set keys;
};

static void
count_words(void *self, const struct frame_summary *words)
{
    struct count *count = self;
    struct segment *segment = count->segment;
    uint64_t stamp = words->stamp.bits;

    if (words->kind < JOURNAL_KINDS) segment->said[words->kind]++;
    if (stamp != 0) {
        if (segment->oldest.bits == 0 || stamp < segment->oldest.bits)
            segment->oldest.bits = stamp;
        if (stamp > segment->newest.bits) segment->newest.bits = stamp;
    }
    if (!words->has_key || !words->has_value) return;
    segment->databases[words->db] = true;
    (void)key_set_add(&count->keys, words->db, words->key);
    if (key_set_add(count->look->all, words->db, words->key) &&
        count->look->key != NULL) {
        count->look->key(count->look->self, words->db, words->key);
    }
}

/* An append copies the payload first and the head last, so a killed server can
 * leave a payload without a head. A longer payload has an OPEN head meanwhile.
 */
static bool
is_append_unfinished(const struct log_reader *reader, struct log_range rest)
{
    size_t size = rest.to - rest.from;

    return !reader->is_ended && size > LOG_FRAME_BYTES &&
           size <= LOG_FRAME_BYTES + APPEND_BYTES_MAX &&
           log_is_unused(
               bytes_of(reader->bytes.data + rest.from, LOG_FRAME_BYTES));
}

static void
read_frames(struct segment *segment, struct log_reader *reader,
            const struct segment_look *look)
{
    struct count count = {.segment = segment, .look = look};
    struct log_frame frame;
    struct log_range range;
    enum log_read what;

    while ((what = log_reader_next(reader, &frame, &range)) != LOG_READ_DONE) {
        if (what == LOG_READ_TORN && is_append_unfinished(reader, range))
            continue;
        if (what != LOG_READ_FRAME) {
            add_damage(segment, reader->bytes,
                       what == LOG_READ_TORN ? DAMAGE_END : DAMAGE_ENTRIES,
                       range);
            if (segment->bytes < range.to) segment->bytes = range.to;
            continue;
        }
        if (!log_reader_is_ok(reader, &frame)) {
            log_reader_damaged(reader);
            continue;
        }
        segment->frames++;
        if (!inspect_frame(&frame, count_words, &count)) segment->senseless++;
        segment->bytes = reader->at;
    }
    segment->is_ended = reader->is_ended;
    if (reader->is_ended) segment->bytes = reader->at;
    segment->keys = count.keys.count;
    key_set_deinit(&count.keys);
}

/* ---- footers ---- */

static void
nothing(void *self, const struct frame_summary *words)
{
    (void)self;
    (void)words;
}

static bool
is_footer_whole(struct bytes file, struct log_range footer)
{
    struct log_reader reader;
    struct log_frame frame;
    struct log_range range;

    if (!log_reader_init_footer(&reader, file, footer)) return false;
    while (log_reader_next(&reader, &frame, &range) == LOG_READ_FRAME) {
        if (!inspect_frame(&frame, nothing, NULL)) return false;
    }
    return true;
}

/*
 * Return true if the process stopped while it wrote the footer. Such a file has
 * whole frames, and then the start of one more or of the trailer. A killed
 * write ends at a page boundary. The file has not been truncated yet, so it
 * ends at one too, or with a complete write.
 */
static bool
is_footer_unfinished(const struct log_reader *reader, struct bytes file,
                     struct log_range rest)
{
    size_t written = min_u64(
        (rest.to + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES, file.size);
    bool is_paged = file.size % PAGE_BYTES == 0;
    char head[LOG_FRAME_BYTES], trailer[LOG_FOOTER_BYTES];
    size_t at = rest.from;

    frame_put_footer(trailer, reader->id, rest.from);
    while (at < rest.to) {
        const char *start = file.data + at;
        struct log_frame frame;
        uint32_t check;

        if (written - at < sizeof(head)) return is_paged;
        if (memcmp(start, trailer, min_u64(sizeof(trailer), written - at)) == 0)
            return is_paged && rest.to <= at + sizeof(trailer);
        frame = (struct log_frame){
            .slot = (uint16_t)bytes_little(start + 12, 2),
            .kind = (uint8_t)start[14],
            .flags = (uint8_t)start[15],
            .payload = {start + sizeof(head), bytes_little(start + 8, 4)}};
        check = (uint32_t)bytes_little(start + 4, 4);
        frame_put(head, reader->salt, at, &frame, check);
        if (memcmp(start, head, sizeof(head)) != 0) return false;
        at += sizeof(head);
        if (at == file.size) return true;
        at += frame.payload.size;
        if (at > file.size || frame_check(frame.payload) != check)
            return is_paged &&
                   (at > written || rest.to <= at - frame.payload.size);
    }
    return is_paged || at == file.size;
}

/* `reader` has read the END frame. */
static void
check_footer(struct segment *segment, const struct log_reader *reader,
             struct bytes file, struct log_range footer)
{
    struct log_range rest = {reader->at, file.size};

    if (footer.to > 0 && is_footer_whole(file, footer)) return;
    if (footer.to > 0) rest.from = footer.from;
    while (rest.to > rest.from && file.data[rest.to - 1] == 0)
        rest.to--;
    if (rest.to > rest.from &&
        (footer.to > 0 || !is_footer_unfinished(reader, file, rest)))
        add_damage(segment, file, DAMAGE_FOOTER, rest);
}

/* ---- heads ---- */

/* Why the reader doesn't take it. */
static void
judge_head(struct segment *segment, struct bytes bytes)
{
    static const char *const texts[] = {
        [LOG_REFUSED_STRANGE] = "no segment of a log of Kula",
        [LOG_REFUSED_VERSION] = "written by another version of Kula",
        [LOG_REFUSED_ORDER] = "written by a machine with another byte order",
    };
    enum log_refusal refusal = log_refusal(bytes);

    if (refusal == LOG_REFUSED_VERSION)
        segment->version = (uint32_t)bytes_little(bytes.data + 8, 4);
    segment->why = texts[refusal];
    segment->kind = SEGMENT_STRANGE;
    if (refusal != LOG_REFUSED_HURT) return;
    segment->kind = log_is_unused(bytes) ? SEGMENT_UNUSED : SEGMENT_HEADLESS;
    if (segment->kind == SEGMENT_UNUSED) return;
    segment->bytes = bytes.size;
    add_damage(segment, bytes, DAMAGE_ENTRIES,
               (struct log_range){0, bytes.size});
}

void
segment_read(struct segment *segment, struct bytes bytes,
             const struct segment_look *look)
{
    const struct bytes file = bytes;
    struct log_range footer = log_take_footer(&bytes);
    struct log_reader reader;
    bool is_hurt;

    *segment = (struct segment){.kind = SEGMENT_USED};
    if (log_reader_init(&reader, bytes, &is_hurt) != ERR_OK ||
        reader.salt == 0) { /* a head of zeros */
        judge_head(segment, bytes);
        return;
    }
    segment->id = is_hurt ? 0 : reader.id;
    segment->version = LOG_VERSION;
    segment->bytes = LOG_HEAD_BYTES;
    if (is_hurt)
        add_damage(segment, bytes, DAMAGE_HEAD,
                   (struct log_range){0, LOG_HEAD_BYTES});
    read_frames(segment, &reader, look);
    if (segment->is_ended) check_footer(segment, &reader, file, footer);
}

void
segment_deinit(struct segment *segment)
{
    uint32_t i;

    for (i = 0; i < segment->damage_count; i++)
        mem_free(segment->damages[i].known);
    mem_free(segment->damages);
}
