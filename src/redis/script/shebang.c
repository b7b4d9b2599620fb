#include "redis/script/shebang.h"

#include "config/line.h"

enum { LINE_BYTES_MAX = 1024, WORDS_MAX = 32, NAME_BYTES_MAX = 512 };

struct shebang {
    struct bytes words[WORDS_MAX];
    int count; /* negative: the line does not split into words */
    char text[LINE_BYTES_MAX];
};

const char *const shebang_flag_names[SCRIPT_FLAG_COUNT] = {
    "no-writes",
    "allow-oom",
    "allow-stale",
    "no-cluster",
    "allow-cross-slot-keys",
};

uint32_t
shebang_flag(struct bytes name)
{
    uint32_t i;

    for (i = 0; i < SCRIPT_FLAG_COUNT; i++)
        if (bytes_is_nocase(name, shebang_flag_names[i])) return 1u << i;
    return 0;
}

static bool
has_shebang(struct bytes source)
{
    return source.size >= 2 && memcmp(source.data, "#!", 2) == 0;
}

struct bytes
shebang_skip(struct bytes source)
{
    const char *end =
        has_shebang(source) ? memchr(source.data, '\n', source.size) : NULL;

    if (end == NULL) return source;
    return bytes_of(end, source.size - (size_t)(end - source.data));
}

bool
shebang_name_is_valid(struct bytes name)
{
    size_t i;

    for (i = 0; i < name.size; i++) {
        char c = name.data[i], lower = (char)(c | 0x20);

        if (!(lower >= 'a' && lower <= 'z') && !(c >= '0' && c <= '9') &&
            c != '_')
            return false;
    }
    return name.size > 0 && name.size <= NAME_BYTES_MAX;
}

/* Return false if the line has no end. */
static bool
split(struct bytes source, struct shebang *shebang)
{
    struct bytes line =
        bytes_of(source.data, source.size - shebang_skip(source).size);

    shebang->count =
        line.size > LINE_BYTES_MAX
            ? -1
            : line_split(line, shebang->text, shebang->words, WORDS_MAX);
    return line.size > 0;
}

static bool
refuse(struct reply *error, const char *before, struct bytes word,
       const char *after)
{
    reply_errorf(error, "%s%.*s%s", before, (int)word.size,
                 word.size > 0 ? word.data : "", after);
    return false;
}

static bool
refuse_plainly(struct reply *error, const char *message)
{
    reply_error(error, message);
    return false;
}

static bool
strip_prefix(struct bytes *word, const char *prefix)
{
    size_t size = strlen(prefix);

    if (word->size < size ||
        !bytes_is_nocase(bytes_of(word->data, size), prefix))
        return false;
    *word = bytes_of(word->data + size, word->size - size);
    return true;
}

static bool
check_size(struct bytes source, struct reply *error)
{
    return source.size <= SOURCE_BYTES_MAX ||
           refuse_plainly(error, "ERR the script is larger than 16 MiB");
}

static bool
parse_flags(struct bytes list, uint32_t *flags, struct reply *error)
{
    size_t start = 0, i;

    for (i = 0; list.size > 0 && i <= list.size; i++) {
        struct bytes name = bytes_of(list.data + start, i - start);

        if (i < list.size && list.data[i] != ',') continue;
        if (shebang_flag(name) == 0)
            return refuse(error,
                          "ERR Unexpected flag in script shebang: ", name, "");
        *flags |= shebang_flag(name);
        start = i + 1;
    }
    return true;
}

bool
shebang_of_script(struct bytes source, uint32_t *flags, struct reply *error)
{
    struct shebang shebang;
    int i;

    *flags = has_shebang(source) ? 0 : SCRIPT_NO_SHEBANG;
    if (!check_size(source, error)) return false;
    if (!has_shebang(source)) return true;
    if (!split(source, &shebang))
        return refuse_plainly(error, "ERR Invalid script shebang");
    if (shebang.count < 1)
        return refuse_plainly(error, "ERR Invalid engine in script shebang");
    if (!bytes_equal(shebang.words[0], BYTES_LIT("#!lua")))
        return refuse(error, "ERR Unexpected engine in script shebang: ",
                      shebang.words[0], "");
    for (i = 1; i < shebang.count; i++) {
        struct bytes word = shebang.words[i];

        if (!strip_prefix(&word, "flags="))
            return refuse(error, "ERR Unknown lua shebang option: ", word, "");
        if (!parse_flags(word, flags, error)) return false;
    }
    return true;
}

bool
shebang_of_library(struct bytes source, struct buf *name, struct reply *error)
{
    struct shebang shebang;
    struct bytes *words = shebang.words;
    int i;

    if (!check_size(source, error)) return false;
    if (!has_shebang(source))
        return refuse_plainly(error, "ERR Missing library metadata");
    if (!split(source, &shebang) || shebang.count < 1)
        return refuse_plainly(error, "ERR Invalid library metadata");
    for (i = 1; i < shebang.count; i++) {
        if (!strip_prefix(&words[i], "name="))
            return refuse(error, "ERR Invalid metadata value given: ", words[i],
                          "");
        if (i > 1)
            return refuse_plainly(error,
                                  "ERR Invalid metadata value, name argument "
                                  "was given multiple times");
    }
    if (shebang.count == 1)
        return refuse_plainly(error, "ERR Library name was not given");
    if (!shebang_name_is_valid(words[1]))
        return refuse_plainly(error, SHEBANG_BAD_NAME);
    (void)strip_prefix(&words[0], "#!");
    if (!bytes_is_nocase(words[0], "lua"))
        return refuse(error, "ERR Engine '", words[0], "' not found");
    buf_must_add(name, words[1].data, words[1].size);
    return true;
}
