-- Reject the writes of a process that has lost its Lockstep lock. For Redis 5 and Valkey, and later.
--
-- Use:  redis-cli -c -e --eval redis.lua 'fence:{jobs/report}' 'total:{jobs/report}' , 34 \
--           SET 'total:{jobs/report}' 10
--
--       EVAL SCRIPT 2 'fence:{jobs/report}' 'total:{jobs/report}' 34 SET 'total:{jobs/report}' 10
--
-- KEYS[1]   where the greatest fence of the lock is kept
-- KEYS[2…]  the keys that the command uses
-- ARGV[1]   the fence of the lock
-- ARGV[2…]  the command that writes; without one, the script only records the fence
--
-- Redis runs nothing else during a script. So no other holder comes between the comparison and the
-- write, and a program that ignores the error has written nothing.

local fence = ARGV[1] or ''
local greatest = redis.call('GET', KEYS[1]) or '0'
if not string.match(fence, '^[1-9]%d*$') then
    return redis.error_reply('ERR the fence must be a positive integer, not "' .. fence .. '"')
end
if not string.match(greatest, '^%d+$') then
    return redis.error_reply('ERR "' .. KEYS[1] .. '" has a value that is no fence')
end
-- As text, because numbers in Lua are exact only up to 2^53. The longer number is the greater one.
if #fence < #greatest or (#fence == #greatest and fence < greatest) then
    return redis.error_reply('STALEFENCE stale fence ' .. fence .. ': a later holder of "' ..
                             KEYS[1] .. '" has fence ' .. greatest)
end
if fence ~= greatest then
    redis.call('SET', KEYS[1], fence)
end
if ARGV[2] then
    return redis.call(unpack(ARGV, 2))
end
return redis.status_reply('OK')
