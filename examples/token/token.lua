#!lua name=token
-- A token on a ledger with contracts=only. The balance of a signing key K is in `balance:K`.
-- A function that ends with an error changes nothing, so the checks may follow the writes.
local issuer = 'ISSUER'

local function credit(account, amount)
  if not string.match(account or '', '^balance:' .. string.rep('[0-9a-f]', 64) .. '$') then
    error({err = 'ERR an account is balance: and a key of 64 hexadecimal digits'})
  end
  if not string.match(amount or '', '^[1-9][0-9]*$') then
    error({err = 'ERR an amount is a positive integer'})
  end
  redis.call('INCRBY', account, amount)
end

-- FCALL mint 1 TO amount
redis.register_function('mint', function(keys, args, caller)
  if caller ~= issuer then return redis.error_reply('NOTISSUER only the issuer creates tokens') end
  credit(keys[1], args[1])
  return redis.status_reply('OK')
end)

-- FCALL pay 2 FROM TO amount
redis.register_function('pay', function(keys, args, caller)
  if keys[1] ~= 'balance:' .. caller then
    return redis.error_reply('NOTYOURS the caller does not own this account')
  end
  local amount = args[1]
  local left = redis.call('DECRBY', keys[1], amount)
  credit(keys[2], amount)
  if left < 0 then return redis.error_reply('NOFUNDS the balance is too low') end
  return redis.status_reply('OK')
end)

-- FCALL_RO whoami 0
redis.register_function{
  function_name = 'whoami',
  callback = function(_, _, caller) return caller end,
  flags = {'no-writes'},
}
