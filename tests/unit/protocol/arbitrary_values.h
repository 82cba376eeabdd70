/* Random numbers and strings for the fields of arbitrary.c. */
#ifndef LOCKSTEP_TESTS_UNIT_PROTOCOL_ARBITRARY_VALUES_H
#define LOCKSTEP_TESTS_UNIT_PROTOCOL_ARBITRARY_VALUES_H

#include "arbitrary.h"

static inline uint64_t below(struct arbitrary *a, uint64_t bound)
{
    return arbitrary_below(a, bound);
}

static inline bool coin(struct arbitrary *a)
{
    return below(a, 2) == 0;
}

/* Numbers of every width alike. */
static inline uint64_t any(struct arbitrary *a)
{
    return arbitrary_number(a) >> below(a, 64);
}

static inline uint32_t any32(struct arbitrary *a)
{
    return (uint32_t)(any(a) >> 32);
}

static inline uint64_t within(struct arbitrary *a, uint64_t min, uint64_t max)
{
    switch (below(a, 4)) {
    case 0:
        return min;
    case 1:
        return max;
    default:
        return min + below(a, max - min + 1);
    }
}

static inline uint64_t positive(struct arbitrary *a)
{
    uint64_t number = any(a);
    return number > 0 ? number : 1;
}

/* Mostly short. */
static inline uint32_t size_within(struct arbitrary *a, uint32_t min, uint32_t max)
{
    uint32_t size = (uint32_t)(below(a, 8) == 0 ? within(a, min, max) : min + below(a, 12));
    return size <= max ? size : max;
}

static inline uint8_t *room(struct arbitrary *a, uint32_t size)
{
    uint8_t *at = a->bytes + a->used;
    assert_true(size <= sizeof a->bytes - a->used);
    a->used += size;
    return at;
}

/* Characters of one to four bytes, the first and last of each length among them. */
static inline struct proto_bytes text_within(struct arbitrary *a, uint32_t min, uint32_t max)
{
    static const char *const characters[] = {" ",
                                             "a",
                                             "\"",
                                             "\\",
                                             "~",
                                             "\xC2\xA0",
                                             "\xC3\xA9",
                                             "\xDF\xBF",
                                             "\xE0\xA0\x80",
                                             "\xED\x9F\xBF",
                                             "\xEE\x80\x80",
                                             "\xEF\xBF\xBF",
                                             "\xF0\x90\x80\x80",
                                             "\xF4\x8F\xBF\xBF"};
    uint32_t size = size_within(a, min, max);
    uint8_t *data = room(a, size);
    for (uint32_t at = 0; at < size;) {
        const char *character = characters[below(a, sizeof characters / sizeof characters[0])];
        if (strlen(character) > size - at) {
            character = "z";
        }
        memcpy(data + at, character, strlen(character));
        at += (uint32_t)strlen(character);
    }
    return (struct proto_bytes){data, size};
}

static inline struct proto_bytes key_of(struct arbitrary *a, uint32_t size_min)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._:/@-";
    if (a->version >= 3 && coin(a)) {
        return text_within(a, size_min, PROTO_KEY_BYTES_MAX);
    }
    uint32_t size = size_within(a, size_min, PROTO_KEY_BYTES_MAX);
    uint8_t *data = room(a, size);
    for (uint32_t i = 0; i < size; i++) {
        data[i] = (uint8_t)letters[below(a, sizeof letters - 1)];
    }
    return (struct proto_bytes){data, size};
}

static inline struct proto_bytes binary_of(struct arbitrary *a, uint32_t max)
{
    uint32_t size = size_within(a, 0, max);
    uint8_t *data = room(a, size);
    for (uint32_t i = 0; i < size; i++) {
        data[i] = (uint8_t)arbitrary_number(a);
    }
    return (struct proto_bytes){data, size};
}

static inline struct proto_bytes owner_of(struct arbitrary *a)
{
    return text_within(a, 0, PROTO_OWNER_BYTES_MAX);
}

static inline struct proto_bytes address_of(struct arbitrary *a)
{
    return coin(a) ? bytes_of("") : bytes_of("[2001:db8::17]:7411");
}

#endif
