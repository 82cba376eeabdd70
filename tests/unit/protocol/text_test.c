/* Values as people write them. The settings' tests have the forms that users see; these have the corners. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/text/character.h"
#include "common/text/duration.h"
#include "common/text/guess.h"
#include "common/text/host_port.h"

static void durations_saturate(void **state)
{
    (void)state;
    uint64_t ms = 0;
    assert_true(text_duration("213503982334d14h25m51s615ms", &ms));
    assert_true(ms == UINT64_MAX);
    assert_true(text_duration("213503982334d14h25m51s616ms", &ms));
    assert_true(ms == UINT64_MAX);
    assert_true(text_duration("99999999999999999999d1ms", &ms));
    assert_true(ms == UINT64_MAX);
    assert_true(text_duration("1d0ms", &ms));
    assert_int_equal(ms, 86400000);
}

static void a_host_or_port_that_is_wrong_is_explained(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        const char *why;
    } cases[] = {
        {"", "has no host"},
        {":7400", "has no host"},
        {"[]:1", "has no host"},
        {"[::1:1", "has no closing bracket"},
        {"[::1]x", "has \"x\" behind the bracket"},
        {"[::1]", "has no port"},
        {"a", "has no port"},
        {"a:", "has no port behind the colon"},
        {"a:-1", "has \"-\" in the port"},
        {"a:00000000001", "has a port above 65535"},
        {"fe80::1:7400", "has several colons; an IPv6 address needs brackets, as in [::1]:7400"},
        {"a/b:1", "has \"/\" in the host"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct host_port parsed;
        char why[HOST_PORT_WHY_BYTES_MAX];
        assert_false(host_port_parse(cases[i].text, 0, &parsed, why));
        assert_string_equal(why, cases[i].why);
    }
}

static void characters_are_named_so_that_they_can_be_found(void **state)
{
    (void)state;
    static const char *const cases[][2] = {{" ", "a blank"},      {"\xC2\xA0", "U+00A0"},  {"\xE2\x80\x9C", "U+201C"},
                                           {"$", "\"$\""},        {"\xF0\x9F\x94\x92", "U+1F512"}, {"\xFF", "byte 0xFF"},
                                           {"\xE2\x80", "byte 0xE2"}, {"\x1B", "byte 0x1B"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char name[TEXT_CHARACTER_BYTES_MAX];
        assert_string_equal(text_character(cases[i][0], name), cases[i][1]);
    }
}

static const char *guessed(const char *word)
{
    static const char *const names[] = {"lock", "acquire", "release", "status", "list", "election-timeout"};
    struct text_guess guess = {.word = word};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        text_guess_offer(&guess, names[i]);
    }
    return guess.name;
}

static void the_closest_name_is_guessed(void **state)
{
    (void)state;
    assert_string_equal(guessed("lokc"), "lock");
    assert_string_equal(guessed("aquire"), "acquire");
    assert_string_equal(guessed("RELEASE"), "release");
    assert_string_equal(guessed("Election_Timout"), "election-timeout");
    assert_null(guessed("unlock"));
    assert_null(guessed(""));
    assert_null(guessed("a-word-that-is-longer-than-every-name-of-a-setting-or-of-a-command"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(durations_saturate),
        cmocka_unit_test(a_host_or_port_that_is_wrong_is_explained),
        cmocka_unit_test(characters_are_named_so_that_they_can_be_found),
        cmocka_unit_test(the_closest_name_is_guessed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
