#include "config/ring_file.h"

#include "base/ascii.h"
#include "base/memory.h"
#include "base/number.h"
#include "config/inside.h"
#include "config/line.h"
#include "config/text_file.h"

#include <inttypes.h>
#include <openssl/sha.h>
#include <stdio.h>

#define BEGIN "-----BEGIN "
#define END "-----END "

struct splitting {
    struct ring_file *file;
    struct bytes label; /* of the open block, as "CERTIFICATE-----"; or empty */
    uint32_t key_count, certificate_count;
};

bool
ring_file_is_note(struct bytes line, const char *tag, struct bytes *value)
{
    size_t size = strlen(tag);

    if (!ascii_starts_with(line, "#")) return false;
    line = line_trim(bytes_of(line.data + 1, line.size - 1));
    if (line.size <= size || !ascii_starts_with(line, tag) ||
        !ascii_is_space(line.data[size]))
        return false;
    *value = line_trim(bytes_of(line.data + size, line.size - size));
    return true;
}

void
ring_file_put_serial(uint64_t serial, struct buf *out)
{
    buf_must_printf(out,
                    "# rekey and adduser raise this number. Nodes refuse a "
                    "file with a lower one.\n"
                    "# " RING_FILE_SERIAL " %" PRIu64 "\n\n",
                    serial);
}

void
ring_file_put_outdated(uint64_t serial, uint64_t newest, struct buf *out)
{
    buf_must_printf(
        out,
        "is older than one that was deployed before (serial %" PRIu64
        ", not %" PRIu64 "). Use the current file. To go back on "
        "purpose, give this one the line '# " RING_FILE_SERIAL " %" PRIu64 "'",
        serial, newest, newest + 1);
}

struct bytes
ring_file_strip(struct bytes line)
{
    char *scratch = mem_must(line.size + 1);

    line = line_trim(settings_strip_comment(text_file_trim(line), scratch));
    mem_free(scratch);
    if (ascii_starts_with(line, "#")) line.size = 0;
    return line;
}

static struct bytes
after(struct bytes line, const char *start)
{
    return bytes_of(line.data + strlen(start), line.size - strlen(start));
}

static void
add_line(struct buf *out, struct bytes line)
{
    buf_must_add(out, line.data, line.size);
    buf_must_add(out, "\n", 1);
}

static bool
is_base64(struct bytes line)
{
    for (size_t i = 0; i < line.size; i++) {
        char c = line.data[i];

        if (!(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') &&
            !(c >= '0' && c <= '9') && c != '+' && c != '/' && c != '=')
            return false;
    }
    return true;
}

/* These three return NULL, or what is wrong with the line. */
static const char *
open_block(struct splitting *split, struct bytes label)
{
    split->label = label;
    if (bytes_equal(label, BYTES_LIT("CERTIFICATE-----"))) {
        split->certificate_count++;
        return NULL;
    }
    if (!bytes_equal(label, BYTES_LIT("PRIVATE KEY-----")) &&
        !bytes_equal(label, BYTES_LIT("EC PRIVATE KEY-----")) &&
        !bytes_equal(label, BYTES_LIT("RSA PRIVATE KEY-----")))
        return "this is neither a certificate nor an unencrypted private key";
    return split->key_count++ > 0 ? "this is a second private key" : NULL;
}

static const char *
continue_block(struct splitting *split, struct bytes line)
{
    if (ascii_starts_with(line, END) &&
        bytes_equal(after(line, END), split->label)) {
        split->label.size = 0;
        return NULL;
    }
    return is_base64(line) ? NULL : "the key or certificate is damaged here";
}

static const char *
take_line(struct splitting *split, struct bytes line)
{
    bool is_open = split->label.size > 0;

    if (!is_open && ascii_starts_with(line, END))
        return "the BEGIN line of this block is missing or damaged";
    if (!is_open && !ascii_starts_with(line, BEGIN)) {
        add_line(&split->file->directives, line);
        return NULL;
    }
    buf_must_add(&split->file->directives, "\n", 1);
    if (line.size > 0) add_line(&split->file->pem, line);
    return is_open ? continue_block(split, line)
                   : open_block(split, after(line, BEGIN));
}

/* These are the usual accidents of a file that was kept in a Secret or a
 * variable. */
static const char *
explain_no_blocks(struct bytes text)
{
    bool is_encoded = true;

    if (memmem(text.data, text.size, BEGIN, strlen(BEGIN)) != NULL)
        return "the file has lost its line breaks";
    while (is_encoded && text.size > 0)
        is_encoded = is_base64(text_file_trim(text_file_next_line(&text)));
    return is_encoded ? "the file seems to be in base64; decode it" : NULL;
}

static const char *
find_missing(const struct splitting *split)
{
    struct bytes text = line_trim(buf_bytes(&split->file->directives));
    const char *cause = split->file->pem.used == 0 && text.size > 0
                            ? explain_no_blocks(text)
                            : NULL;

    if (cause != NULL) return cause;
    if (split->label.size > 0)
        return "the file is cut short: its last block has no END line";
    if (split->key_count == 0)
        return "not a whole ring file: the CA's private key is missing";
    if (split->certificate_count == 0)
        return "not a whole ring file: the CA's certificate is missing";
    return NULL;
}

/* Find the serial, and make the digest. */
static void
summarize(struct ring_file *file)
{
    unsigned char hash[SHA256_DIGEST_LENGTH];
    struct buf text = {0};

    for (struct bytes rest = buf_bytes(&file->directives); rest.size > 0;) {
        struct bytes line = text_file_trim(text_file_next_line(&rest)), value;
        int64_t serial;

        if (ring_file_is_note(line, RING_FILE_SERIAL, &value) &&
            number_parse_int(value, &serial) && serial > (int64_t)file->serial)
            file->serial = (uint64_t)serial;
        line = ring_file_strip(line);
        if (line.size > 0) add_line(&text, line);
    }
    buf_must_printf(&text, "%" PRIu64 "\n", file->serial);
    buf_must_add(&text, file->pem.data, file->pem.used);
    (void)SHA256((const unsigned char *)text.data, text.used, hash);
    ascii_write_hex(file->digest, hash, RING_FILE_DIGEST_ROOM / 2);
    file->digest[RING_FILE_DIGEST_ROOM - 1] = '\0';
    buf_deinit(&text);
}

bool
ring_file_split(struct ring_file *file, const char *name, struct bytes text,
                struct buf *problems)
{
    struct splitting split = {.file = file};
    const char *why = NULL;

    if (text.size == 0) why = "the ring file is empty";
    if (text.size > RING_FILE_BYTES_MAX) why = "too large for a ring file";
    if (text_file_is_wide(text))
        why = "the file is encoded as UTF-16 or UTF-32; save it as UTF-8";
    for (uint32_t number = 1; why == NULL && text.size > 0; number++) {
        why = take_line(&split, text_file_trim(text_file_next_line(&text)));
        if (why != NULL) {
            buf_must_printf(problems, "%s:%u: %s\n", name, number, why);
            return false;
        }
    }
    if (why == NULL) why = find_missing(&split);
    if (why != NULL) buf_must_printf(problems, "%s: %s\n", name, why);
    if (why == NULL) summarize(file);
    return why == NULL;
}

void
ring_file_deinit(struct ring_file *file)
{
    buf_deinit(&file->directives);
    buf_deinit(&file->pem);
}

static void
copy_file(struct ring_file *to, const struct ring_file *from)
{
    to->directives.used = to->pem.used = 0;
    buf_must_add(&to->directives, from->directives.data, from->directives.used);
    buf_must_add(&to->pem, from->pem.data, from->pem.used);
    to->serial = from->serial;
    memcpy(to->digest, from->digest, sizeof(to->digest));
}

uint32_t
ring_file_load(const struct ring_file *file, const char *name,
               struct settings *settings, struct buf *problems)
{
    uint32_t count = settings_load_private(
        settings, name, buf_bytes(&file->directives), problems);

    copy_file(&settings->ring_file, file);
    memcpy(settings->ring_file_digest, file->digest, sizeof(file->digest));
    /* The name comes first, so a file that has lost its beginning lacks it. */
    if (count > 0 || settings->entries[SETTING_RING_NAME].is_from_ring_file)
        return count;
    buf_must_printf(problems,
                    "%s: not a whole ring file: ring-name is missing\n", name);
    return 1;
}

const struct ring_file *
ring_file_of(const struct settings *settings)
{
    return settings->ring_file.pem.used > 0 ? &settings->ring_file : NULL;
}

bool
ring_file_pem(const struct settings *settings, struct buf *out)
{
    struct bytes pem;

    lock_take(settings->lock);
    pem = buf_bytes(&settings->ring_file.pem);
    buf_must_add(out, pem.data, pem.size);
    lock_drop(settings->lock);
    return pem.size > 0;
}

void
ring_file_adopt(struct settings *running, const struct settings *loaded)
{
    lock_take(running->lock);
    copy_file(&running->ring_file, &loaded->ring_file);
    for (enum setting id = 0; id < SETTING_COUNT; id++) {
        if (loaded->entries[id].is_from_ring_file)
            running->entries[id].is_from_ring_file = true;
    }
    lock_drop(running->lock);
}

void
ring_file_confirm(struct settings *running)
{
    lock_take(running->lock);
    memcpy(running->ring_file_digest, running->ring_file.digest,
           RING_FILE_DIGEST_ROOM);
    running->is_ring_file_outdated = false;
    lock_drop(running->lock);
}

void
ring_file_digest(const struct settings *settings,
                 char out[RING_FILE_DIGEST_ROOM])
{
    lock_take(settings->lock);
    memcpy(out, settings->ring_file_digest, RING_FILE_DIGEST_ROOM);
    lock_drop(settings->lock);
}

void
ring_file_set_outdated(struct settings *settings)
{
    settings->is_ring_file_outdated = true;
}

bool
ring_file_is_outdated(const struct settings *settings)
{
    return settings->is_ring_file_outdated;
}
