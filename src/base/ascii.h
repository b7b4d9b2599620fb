/*
 * ascii.h - white space, prefixes, words and hexadecimal digits, in any locale.
 */
#ifndef BASE_ASCII_H
#define BASE_ASCII_H

#include "base/bytes.h"

static inline bool
ascii_is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static inline bool
ascii_starts_with(struct bytes text, const char *prefix)
{
    return text.size >= strlen(prefix) &&
           memcmp(text.data, prefix, strlen(prefix)) == 0;
}

/* Remove and return what precedes the first separator, or all of the text. */
static inline struct bytes
ascii_take_until(struct bytes *text, char separator)
{
    const char *end =
        text->size > 0 ? memchr(text->data, separator, text->size) : NULL;
    struct bytes head = *text;

    if (end != NULL) head.size = (size_t)(end - head.data);
    *text = end != NULL ? bytes_of(end + 1, text->size - head.size - 1)
                        : BYTES_LIT("");
    return head;
}

/* Take the next word of those that spaces separate, or return false. */
static inline bool
ascii_next_word(struct bytes *rest, struct bytes *word)
{
    while (rest->size > 0 && rest->data[0] == ' ')
        *rest = bytes_of(rest->data + 1, rest->size - 1);
    if (rest->size == 0) return false;
    *word = bytes_of(rest->data, 0);
    while (word->size < rest->size && rest->data[word->size] != ' ')
        word->size++;
    *rest = bytes_of(rest->data + word->size, rest->size - word->size);
    return true;
}

/* As ascii_take_until(), for a C string whose words are separated by single
 * spaces. */
static inline struct bytes
ascii_take_word(const char **text)
{
    struct bytes word = bytes_of(*text, strcspn(*text, " "));

    *text += word.size + (word.data[word.size] == ' ');
    return word;
}

/* Return the value of a digit in either case, or -1. */
static inline int
ascii_hex_value(char c)
{
    if (c >= '0' && c <= '9') return c - '0';
    if (c >= 'a' && c <= 'f') return c - 'a' + 10;
    return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

/* Write two lower-case digits for each byte, without a terminator. */
static inline void
ascii_write_hex(char *out, const void *data, size_t size)
{
    static const char digits[] = "0123456789abcdef";
    const uint8_t *bytes = data;

    for (size_t i = 0; i < size; i++) {
        out[2 * i] = digits[bytes[i] >> 4];
        out[2 * i + 1] = digits[bytes[i] & 15];
    }
}

/* Decode `size` bytes. Return false at the first character that is no digit,
 * which may be the text's terminator. */
static inline bool
ascii_read_hex(void *out, const char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        int high = ascii_hex_value(text[2 * i]);
        int low = high < 0 ? -1 : ascii_hex_value(text[2 * i + 1]);

        if (low < 0) return false;
        ((uint8_t *)out)[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

#endif
