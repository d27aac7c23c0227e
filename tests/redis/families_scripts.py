"""Scripts for families.py. In the texts below each line is the body of an EVAL; what stands behind ` ## ` are its
numkeys, keys and arguments. A line that begins with `> ` is a request."""
import transcript


def load(body, name="lib", *options):
    """FUNCTION LOAD of a library with this body."""
    code = "#!lua name=%s\n%s" % (name, body)
    return " ".join(["FUNCTION LOAD", *options, transcript.quote(code.encode())])


def part(text):
    lines = []
    for line in text.strip().split("\n"):
        if line.startswith("> ") or not line:
            lines.append(line[2:])
            continue
        body, _, rest = line.partition(" ## ")
        lines.append("EVAL %s %s" % (transcript.quote(body.replace("\\n", "\n").encode()), rest or "0"))
    return lines


replies = r"""
return 1
return 3.99
return -3.99
return 1e300
return nil

return false
return true
return 'text'
return {}
return {a=1}
return {1,2,nil,3}
return {3.99,'a',true,false}
return {{1},{{2}},'x'}
return {'a',{ok='fine'},{err='bad'}}
return {err='x'}
return {err='MY x'}
return {err=5}
return {ok=5}
return {ok='a\r\nb'}
return {double=3.5}
return {double='x'}
return {map={a=1}}
return {set={a=true}}
return {big_number='123'}
return {verbatim_string={format='txt',string='hi'}}
return redis.error_reply('x')
return redis.error_reply('-x')
return redis.error_reply('My x y')
return redis.error_reply()
return redis.error_reply({})
return redis.status_reply('x')
return redis.status_reply()
redis.setresp(3) return true
redis.setresp(3) return false
redis.setresp(3) return {double=3.5}
redis.setresp(3) return redis.call('get','nothing')
redis.setresp(3) return type(redis.call('get','nothing'))
return type(redis.call('get','nothing'))
redis.setresp(4)
redis.setresp()
"""

calls = r"""
return KEYS[1]..ARGV[1] ## 1 k a
return #ARGV ## 1 k a b
KEYS[1]='z' return KEYS[1] ## 1 k a
return redis.call('set',KEYS[1],ARGV[1]) ## 1 s v
return redis.call('get',KEYS[1]) ## 1 s
return redis.call('incr','s')
return redis.pcall('incr','s')
local e=redis.pcall('incr','s') return {e.err, tostring(e.ok), type(e)}
local e=redis.call('set','s','v') return {e.ok, tostring(e.err), type(e)}
local a,b=pcall(redis.call,'incr','s') return {tostring(a),type(b),b}
local a,b=pcall(function() error('x') end) return {tostring(a),type(b),b}
return redis.call('nosuch')
return redis.call('get')
return redis.call()
return redis.call({})
return redis.call('set','n',nil)
return redis.call('set','n',true)
return redis.pcall('nosuch')
return redis.pcall('get').err
return redis.call('object')
return redis.call('object','nosuch','x')
return redis.call('object','encoding')
return redis.call('SET','a','b','XX','NX')
return redis.call('set','n',0.1)
> GET n
redis.call('rpush','numbers',0,({0})[1]*-1,-7,2^53-1,2^53,-2^53,2^63,1e16,1e17,1.5e300,1/0,0/0)
> LRANGE numbers 0 -1
return redis.call('set','n',3)
> GET n
return redis.call('set','n',1e20)
> GET n
return redis.call('eval','return 1',0)
return redis.call('script','load','x')
return redis.call('multi')
return redis.call('watch','x')
return redis.call('config','get','x')
return redis.call('client','id')
return redis.call('auth','x','y')
return redis.call('hello')
return redis.pcall('subscribe','a')
return redis.call('ping')
return redis.call('ping','x')
return redis.call('echo','x')
return #redis.call('time')
redis.call('select',1) redis.call('set','in_one',1) return redis.call('select',20)
> GET in_one
return redis.sha1hex('a')
return redis.sha1hex(1)
return redis.sha1hex()
redis.log(redis.LOG_NOTICE,'a')
redis.log()
redis.log(9,'a')
redis.log('a','b')
return redis.replicate_commands()
return redis.set_repl(redis.REPL_ALL)
return redis.set_repl(9)
return redis.set_repl()
return redis.breakpoint()
return redis.debug('x')
return redis.acl_check_cmd('get','x')
return redis.acl_check_cmd('nosuch')
return redis.acl_check_cmd()
return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}
> SET lock token
if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end ## 1 lock other
if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end ## 1 lock token
> EXISTS lock
redis.call('set','kept','1') error('behind it')
> GET kept
local t={} for i=1,7999 do t[i]=i end return redis.call('rpush','many',unpack(t))
local t={} for i=1,7999 do t[i]=i end return redis.pcall('rpush','many',unpack(t))
local t={} for i=1,8000 do t[i]=i end return redis.call('rpush','many',unpack(t))
"""

kept = r"""
return 1 ## 1
return 1 ## a
return 1 ## -1
x x
> EVAL
> EVAL "return 1"
> EVALSHA aaaa 0
> EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8dc 0
> EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8dc x
> EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8dc 1
> SCRIPT LOAD "return 1"
> EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0
> EVALSHA E0E1F9fabfc9d4800c877a703b823ac0578ff8db 0
> EVALSHA_RO e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0
> SCRIPT LOAD "x x"
> SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db x
> SCRIPT EXISTS E0E1F9fabfc9d4800c877a703b823ac0578ff8db
> SCRIPT EXISTS
> SCRIPT
> SCRIPT xx
> SCRIPT KILL
> SCRIPT DEBUG no
> SCRIPT DEBUG x
> SCRIPT FLUSH x
> SCRIPT FLUSH sync x
> SCRIPT FLUSH async
> SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db
> SCRIPT LOAD
return 1
> SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db
> SCRIPT FLUSH
> EVAL_RO "return redis.call('set','a',1)" 0
> EVAL_RO "return redis.pcall('set','a',1)" 0
> EVAL_RO "return redis.call('get','a')" 0
> EVAL_RO "#!lua\nreturn redis.call('get','a')" 0
> EVAL_RO "#!lua flags=no-writes\nreturn redis.call('get','a')" 0
#!lua\nreturn 1
#!lua\nreturn x
#!lua flags=no-writes\nreturn redis.call('set','a',1)
#!lua flags=no-writes,allow-stale\nreturn redis.call('get','a')
#!lua flags=xx\nreturn 1
#!lua flags=\nreturn 1
#!lua foo=xx\nreturn 1
#!lua flags=no-writes x\nreturn 1
#!python\nreturn 1
#!lua
#!\nreturn 1
#! lua\nreturn 1
> SCRIPT LOAD "#!lua flags=xx\nreturn 1"
"""

guards = r"""
return foo
foo=1
function f() end
local function f() return x end return f()
redis.foo=1
string.x=1
string.len=nil
KEYS={} return 1
getmetatable('').__index=nil
return rawset(_G,'a',1)
return rawset(redis,'a',1)
setmetatable(_G,{})
getmetatable(_G).__index={}
setmetatable(getmetatable(_G),{})
return tostring(getmetatable(_G)==getmetatable(_G))
return {type(getmetatable(_G).__index),tostring(getmetatable(_G).__newindex)}
return getmetatable(_G).__index(_G,'x')
return tostring(getmetatable(redis))
return print
return tostring({}):sub(1,6)
return loadstring('return 5')()
return {loadstring('x x')}
return tostring(loadstring('\27Lua'))
return loadstring(string.dump(function() return 1 end))()
return select(2,loadstring(string.dump(function() return 1 end)))
return select(2,loadstring('\27','=name'))
local s='\27Lua' return select(2,load(function() local piece=s s=nil return piece end))
return string.dump(function() end):sub(1,5)
return string.dump(string.len)
return string.dump('x')
error()
error('x')
error('x',0)
error('x',2)
error({err='MY x'})
return assert(false,'boo')
return assert(nil)
return {pcall(error)}
return {pcall(error,{err='z'})}
return {xpcall(function() error('x') end, function(e) return e..'!' end)}
return {coroutine.resume(coroutine.create(function() error('q') end))}
return coroutine.wrap(function() coroutine.yield(1) end)()
local function f() return 1+f() end return f()
return {} + 1
return nil .. 'x'
local x return x.y
local x={} return x.y.z
return redis.nosuch()
return 1 < '2'
return {} < {}
return collectgarbage('count')>0
return collectgarbage('x')
"""

strings = r"""
return string.format('%d %5.2f %s %q %x %c|%-5d|%05d', 3.7, 1/3, 'a', 'q\n\0"x', 255, 65, 7, 42)
return string.format('%5s|%-5s|%.2s|%%|%i|%u|%o|%X|%e|%g','a','b','cde',-4,5,8,255,1.5,0.0001)
return string.format('%x %u', -1, -2)
return string.format('%s')
return string.format('%d','x')
return string.format('%y',1)
return string.format('%')
return string.format('%123d',1)
return string.format('%s',nil)
return string.format('%s',{})
return {string.rep('a',-1),string.rep('ab',3),('hello'):sub(2,-2),('hello'):sub(-3),('hello'):byte(1,-1)}
return {('aBc'):upper(),('aBc'):lower(),('abc'):reverse(),('abc'):len(),string.char(97,98)}
return string.char(256)
return {string.find('hello world','o w')}
return {string.find('hello world','(o)(%s)')}
return {string.find('a.b','.',1,true)}
return {string.find('abc','b',-1)}
return {string.find('abc','',10)}
return {string.find('','')}
return {string.gsub('hello world','o','0')}
return {string.gsub('hello world','%w+','<%0>')}
return {string.gsub('hello world','%w+','<%0>',1)}
return {string.gsub('abc','','-')}
return {string.gsub('abc','^a','x')}
return {string.gsub('hello','l',{l='L'})}
return {string.gsub('hello','(h)(e)',function(a,b) return b..a end)}
return {string.gsub('abc','b','%1')}
return {string.gsub('abc','b','%2')}
return {string.gsub('abc','b','%')}
return {string.gsub('abc','b',true)}
return {string.gsub('abc','b',function() return {} end)}
return {string.match('key=val','(%w+)=(%w+)')}
return {string.match('2020-01-02','(%d+)-(%d+)-(%d+)')}
return {string.match('  x  ','^%s*(.-)%s*$')}
return {string.match('f(a(b)c)d','%b()')}
return {string.match('THE (quick) fox','%f[%a]%a+%f[%A]')}
return {string.match('abcabc','(abc)%1')}
return {string.match('hello','()ll()')}
return {string.match('aaab','a-b'),string.match('aaab','a*ab'),string.match('aaab','a+a?b'),string.match('ab','a?ab')}
return {string.match('x=1;y=22','y=(%d+)'),string.match('x-y','[%w-]+'),string.match('0x1F','%x+$'),string.match('a\0b','%z')}
return string.match('a','[a')
return string.match('a','%')
return string.match('a','(a')
return string.match('a','a)')
return string.match('a','%1')
return string.match('a','%b')
return string.match('a','%fa')
return {string.match(']','[]]'),string.match('a-b','[a-]+'),string.match('a^b','[b^]+'),string.match('a]b','[^]]+')}
local r={} for k,v in string.gmatch('a=1, b=2','(%w+)=(%w+)') do r[#r+1]=k..v end return r
local r={} for k in string.gmatch('abc','') do r[#r+1]=k end return #r
local r={} for w in ('one two  three'):gmatch('%S+') do r[#r+1]=w end return r
"""

tables = r"""
return table.concat({1,2,'x'},',')
return table.concat({1,{},'x'},',')
return table.concat({1,2,3},',',2,3)
return table.concat({},',',1,2)
local t={3,1,2} table.sort(t) return t
local t={} for i=1,50 do t[i]=(i*37)%50 end table.sort(t) return t
local t={'b','a','c'} table.sort(t,function(a,b) return a>b end) return t
table.insert({},1,2,3)
table.insert({})
local t={1,2,3} table.insert(t,2,9) table.insert(t,7) return t
local t={1,2,3} local x=table.remove(t,1) return {x,t}
return table.remove({})
return {unpack({1,2,3})}
return {unpack({1,2,3},2)}
return #{unpack({},1,10000)}
return select('#',1,nil,nil)
return {select(2,'a','b','c')}
return table.getn({1,2})
return table.maxn({1,2,[10]=3})
table.setn({},1)
local r={} table.foreachi({5,6},function(i,v) r[#r+1]=i*v end) return r
local r={} table.foreach({5,6},function(i,v) r[#r+1]=i*v end) return r
local r={} for i,v in ipairs({5,6,nil,7}) do r[#r+1]=v end return r
local t={} for i=1,20 do t['k'..i]=i end local r={} for k,v in pairs(t) do r[#r+1]=k end return r
return next({})
return {rawget({5},1),tostring(rawequal('a','a'))}
return tostring(setmetatable({},{__tostring=function() return 'me' end}))
return setmetatable({},{__index=function(t,k) return k..'!' end}).x
pairs('x')
"""

numbers = r"""
return {tostring(1/0),tostring(-1/0),tostring(2^53),tostring(10%3),tostring(-5%3),tostring(0.1),1 .. ''}
return {tostring(1e15),tostring(1e14),tostring(123456789012345678),tostring(-0.5)}
return {tonumber('0x10'),tonumber('10',2),tonumber(' 5 '),tostring(tonumber('x')),tostring(tonumber('')),tonumber('1e3')}
return {tostring(math.floor(-3.5)),tostring(math.ceil(-3.5)),tostring(math.fmod(7,3)),tostring(math.huge)}
return {tostring(math.pi),tostring(math.max(1,5,3)),tostring(math.min(4,2)),tostring(math.abs(-2)),tostring(math.sqrt(2))}
return {tostring(math.pow(2,10)),tostring(2^0.5),tostring(10^-3),tostring(math.log10(1000)),tostring(math.log(10)),tostring(math.exp(1))}
return {tostring(math.sin(1)),tostring(math.cos(1)),tostring(math.tan(1)),tostring(math.atan(1)),tostring(math.atan2(1,2))}
return {tostring(math.asin(0.5)),tostring(math.acos(0.5)),tostring(math.sinh(1)),tostring(math.cosh(1)),tostring(math.tanh(1))}
return {tostring(math.deg(1)),tostring(math.rad(90)),tostring(math.ldexp(3,4)),tostring(math.frexp(10)),tostring(math.modf(3.7))}
math.randomseed(5) return {tostring(math.random()),math.random(100),math.random(5,9)}
math.randomseed(-1) return {tostring(math.random()),math.random(100)}
return math.random(0)
return math.random(3,2)
return math.random(1,2,3)
math.randomseed()
return #'abc' + '5'
"""

json = r"""
return cjson.encode({1,2,3})
return cjson.encode({a=1})
return cjson.encode({})
return cjson.encode({1,2,nil,4})
return cjson.encode({[3]=1})
return cjson.encode({[12]=1})
return cjson.encode({[1]=1,a=2})
return cjson.encode({[1.5]=1})
return cjson.encode({[-1]=1})
return cjson.encode({[true]=1})
return cjson.encode({a=cjson.null,b=true,c=false})
return cjson.encode('a"b\\c/d\10\t\b\f\r\0\31\127\200')
return cjson.encode(1.5)
return cjson.encode(100)
return cjson.encode(1e15)
return cjson.encode(0.1)
return cjson.encode(1/3)
return cjson.encode(123456789012345)
return cjson.encode(-0)
return cjson.encode(1/0)
return cjson.encode(0/0)
return cjson.encode(nil)
return cjson.encode(true)
return cjson.encode(cjson.null)
return cjson.encode(function() end)
return cjson.encode({function() end})
return cjson.encode({[{}]=1})
return cjson.encode()
return cjson.encode(1,2)
return cjson.encode({{{}},{a={1}}})
local t={} for i=1,20 do t['k'..i]=i end return cjson.encode(t)
local t={} for i=1,1000 do t={t} end return #cjson.encode(t)
local t={} for i=1,999 do t={t} end return #cjson.encode(t)
return cjson.decode('[1,2,3]')
return cjson.decode('{"a":1,"b":[true,false,null]}').b
local t=cjson.decode('{"a":{"b":"c"}}') return t.a.b
return tostring(cjson.decode('null'))
return tostring(cjson.decode('[null]')[1]==cjson.null)
return cjson.decode('"a\\u00e9\\u20ac\\ud83d\\ude00\\10\\/\\\\"')
return cjson.decode('"\\ud83d"')
return cjson.decode('"\\ud83dx"')
return cjson.decode('"\\udc00"')
return cjson.decode('"\\u00"')
return cjson.decode('"\\x"')
return cjson.decode('"a\10b"')
return cjson.decode('"abc')
return {tostring(cjson.decode('1.5')),tostring(cjson.decode('-2e3')),tostring(cjson.decode('0')),tostring(cjson.decode('1E+2'))}
return tostring(cjson.decode('01'))
return tostring(cjson.decode('-'))
return tostring(cjson.decode('+1'))
return tostring(cjson.decode('.5'))
return tostring(cjson.decode('1.'))
return tostring(cjson.decode('0x10'))
return tostring(cjson.decode('nan'))
return tostring(cjson.decode('NaN'))
return tostring(cjson.decode('inf'))
return tostring(cjson.decode('-Infinity'))
return tostring(cjson.decode('1e999'))
return cjson.decode('')
return cjson.decode(' ')
return cjson.decode('[1,2')
return cjson.decode('[1 2]')
return cjson.decode('[1,]')
return cjson.decode('[,]')
return cjson.decode('{"a"}')
return cjson.decode('{"a":}')
return cjson.decode('{a:1}')
return cjson.decode('{"a":1,}')
return cjson.decode('{"a":1')
return cjson.decode('{1:1}')
return cjson.decode('{"a":1 "b":2}')
return cjson.decode('[1] x')
return cjson.decode('x')
return cjson.decode('tru')
return cjson.decode('truex')
return cjson.decode('{}}')
return cjson.decode('[]')
return #cjson.decode('{}')
return cjson.decode(' [ 1 , { "a" : 2 } ] ')
return cjson.decode('[1]\0')
return cjson.decode({})
return cjson.decode()
return cjson.decode(5)
return #cjson.decode(string.rep('[',1000)..string.rep(']',1000))
return #cjson.decode(string.rep('[',1001)..string.rep(']',1001))
return {cjson.encode_sparse_array()}
local r={cjson.encode_sparse_array(true,1,1)} cjson.encode_sparse_array(false,2,10) return r
cjson.encode_sparse_array(true) local r=cjson.encode({[12]=1}) cjson.encode_sparse_array(false) return r
cjson.encode_sparse_array(false,0) local r=cjson.encode({[12]=1}) cjson.encode_sparse_array(false,2) return r
cjson.encode_sparse_array('x')
cjson.encode_sparse_array(false,-1)
return cjson.encode_max_depth()
cjson.encode_max_depth(2) local r={pcall(cjson.encode,{{{1}}})} cjson.encode_max_depth(1000) return r
cjson.encode_max_depth(0)
cjson.encode_max_depth('x')
local r=cjson.decode_max_depth(2) cjson.decode_max_depth(1000) return r
cjson.decode_max_depth(2) local r={pcall(cjson.decode,'[[[1]]]')} cjson.decode_max_depth(1000) return r
cjson.decode_max_depth(2) local r={pcall(cjson.decode,'{"a":{"b":{}}}')} cjson.decode_max_depth(1000) return r
return cjson.encode_number_precision()
cjson.encode_number_precision(3) local r=cjson.encode(1/3) cjson.encode_number_precision(14) return r
cjson.encode_number_precision(17)
cjson.encode_number_precision(0)
return cjson.encode_keep_buffer()
local r=cjson.encode_keep_buffer(false) cjson.encode_keep_buffer(true) return r
return cjson.encode_invalid_numbers()
cjson.encode_invalid_numbers(true) local r=cjson.encode({1/0,-1/0,0/0}) cjson.encode_invalid_numbers(false) return r
local r=cjson.encode_invalid_numbers('null')..cjson.encode({1/0}) cjson.encode_invalid_numbers(false) return r
cjson.encode_invalid_numbers('x')
return cjson.decode_invalid_numbers()
cjson.decode_invalid_numbers(false) local r={pcall(cjson.decode,'0x10')} cjson.decode_invalid_numbers(true) return r
cjson.decode_invalid_numbers(false) local r={pcall(cjson.decode,'nan')} cjson.decode_invalid_numbers(true) return r
cjson.decode_invalid_numbers(false) local r={pcall(cjson.decode,'1e999')} cjson.decode_invalid_numbers(true) return r
local c=cjson.new() c.encode_max_depth(1) return {cjson.encode({{}}),c._VERSION}
local c=cjson.new() c.encode_max_depth(1) return c.encode({{}})
return {cjson._NAME,cjson._VERSION,tostring(cjson.null),type(cjson.null)}
"""

packs = r"""
return cmsgpack.pack(1,-1,127,128,255,256,65535,65536,4294967295,4294967296,-32,-33,-128,-129,-32768,-32769,-2147483648,-2147483649)
return cmsgpack.pack(1.5,0.1,1e300,1/0,-0.0,2^63,2^53,-2^63,1e20)
return cmsgpack.pack('a',string.rep('b',31),string.rep('c',32),string.rep('d',255),string.rep('e',256))
return cmsgpack.pack(true,false,nil)
return cmsgpack.pack({1,2,3},{a=1},{},{[2]=1},{1,2,nil,4},{[1.5]=1})
return cmsgpack.pack(function() end)
return cmsgpack.pack()
return cmsgpack.pack(cjson.null)
local t={} for i=1,20 do t={t} end return cmsgpack.pack(t)
local t={} for i=1,20 do t[i]=i end return cmsgpack.pack(t)
local t={} for i=1,20 do t['k'..i]=i end return cmsgpack.pack(t)
return cmsgpack.unpack(cmsgpack.pack({1,{a='x'},'b',false}))
return {cmsgpack.unpack(cmsgpack.pack(1,'a',{2}))}
local t=cmsgpack.unpack(cmsgpack.pack({a=1,b={c=2}})) return {t.a,t.b.c}
local r={} for i,v in ipairs({0,-1,127,128,255,256,65535,65536,4294967295,4294967296,-32,-33,-128,-129,-32768,-32769,-2147483648,-2147483649,1.5,0.1,2^53}) do r[i]=tostring(cmsgpack.unpack(cmsgpack.pack(v))==v) end return table.concat(r,' ')
return cmsgpack.unpack('')
return {cmsgpack.unpack('\1\2')}
return cmsgpack.unpack('\205')
return cmsgpack.unpack('\193')
return cmsgpack.unpack('\212\1\1')
return cmsgpack.unpack('\146\1')
return cmsgpack.unpack('\221\255\255\255\255')
return cmsgpack.unpack('\129\192\1')
return cmsgpack.unpack('\196\1a')
return cmsgpack.unpack('\202\63\192\0\0')
return cmsgpack.unpack({})
return cmsgpack.unpack()
return {cmsgpack.unpack_one(cmsgpack.pack(1,2,3))}
return {cmsgpack.unpack_one(cmsgpack.pack(1,2,3),1)}
return {cmsgpack.unpack_one(cmsgpack.pack(1,2,3),2)}
return {cmsgpack.unpack_one(cmsgpack.pack(1,2,3),4)}
return {cmsgpack.unpack_one(cmsgpack.pack(1,2,3),-1)}
return {cmsgpack.unpack_limit(cmsgpack.pack(1,2,3),2)}
return {cmsgpack.unpack_limit(cmsgpack.pack(1,2,3),2,1)}
return {cmsgpack.unpack_limit(cmsgpack.pack(1,2,3),0)}
return {cmsgpack.unpack_limit(cmsgpack.pack(1,2,3))}
return {cmsgpack.unpack_limit(cmsgpack.pack(1,2,3),-1)}
return {cmsgpack._NAME,cmsgpack._VERSION,cmsgpack._DESCRIPTION}
return struct.pack('>bBhHlLiI',-1,255,-2,65535,-3,4,-5,6)
return struct.pack('<bBhHlLiI',-1,255,-2,65535,-3,4,-5,6)
return struct.pack('>I2I3i5',1,2,-3)
return struct.pack('>fd',1.5,-0.1)
return struct.pack('>s','abc')
return struct.pack('>c0','abc')
return struct.pack('>c2','abc')
return struct.pack('>c5','abc')
return struct.pack('>Bc0x',3,'abc')
return struct.pack('>T',5)
return struct.pack('!4bi',1,2)
return struct.pack('!bd',1,2)
return struct.pack('!3b',1)
return struct.pack('b i',1,2)
return struct.pack('y',1)
return struct.pack('b')
return struct.pack('b','x')
return struct.pack('I33',1)
return struct.pack('')
return struct.pack()
return struct.pack('>I8',2^53)
return struct.pack('>I4',-1)
return struct.pack('>b',300)
return {struct.unpack('>bBhHlLiI',struct.pack('>bBhHlLiI',-1,255,-2,65535,-3,4,-5,6))}
return {struct.unpack('>I2I3i5',struct.pack('>I2I3i5',1,2,-3))}
local a,b=struct.unpack('>fd',struct.pack('>fd',1.5,-0.1)) return {tostring(a),tostring(b)}
return {struct.unpack('>s','abc\0def')}
return {struct.unpack('>s','abc')}
return {struct.unpack('>Bc0','\3abcdef')}
return {struct.unpack('>c0','abc')}
return {struct.unpack('>c2','abc')}
return {struct.unpack('>c5','abc')}
return {struct.unpack('>I4','ab')}
return {struct.unpack('>B','abc',2)}
return {struct.unpack('>B','abc',4)}
return {struct.unpack('>B','abc',0)}
return {struct.unpack('>B','abc',-1)}
return {struct.unpack('>','abc')}
return struct.size('>bBhHlLiI')
return struct.size('!4bi')
return struct.size('s')
return struct.size('c0')
return struct.size('c5xT')
return struct.size('bbbbbbbbbbbbbbbbbbbbbbbbbbbbbb')
return struct.size('c2147483647c2147483647')
return {bit.tobit(0xffffffff),bit.tobit(2^32+5),bit.tobit(-1.5),bit.tobit(1.5),bit.tobit(2.5),bit.tobit(1e10)}
return {bit.tohex(1),bit.tohex(-1),bit.tohex(255,4),bit.tohex(255,-4),bit.tohex(255,0),bit.tohex(255,20)}
return {bit.bnot(0),bit.band(12,10,8),bit.bor(1,2,4),bit.bxor(5,3),bit.band(7)}
return {bit.lshift(1,31),bit.lshift(1,32),bit.rshift(-1,28),bit.arshift(-16,2),bit.rol(0x12345678,8),bit.ror(0x12345678,8),bit.bswap(0x12345678)}
return bit.band()
return bit.band('x')
return bit.tobit('12')
"""

NOTHING = "function() return 1 end"
functions = [
    "FUNCTION FLUSH",
    load("redis.register_function('f1',function(keys,args) return {keys[1],args[1]} end)"),
    load("redis.register_function('f1',%s)" % NOTHING),
    load("redis.register_function('f1',function(keys,args) return {keys[1],args[1],'r'} end)", "lib", "REPLACE"),
    "FCALL f1 1 k a", "FCALL F1 1 k a", "FCALL nosuch 0", "FCALL f1", "FCALL f1 x", "FCALL f1 5", "FCALL f1 -1",
    "FCALL_RO f1 0", "FUNCTION LIST", "FUNCTION LIST WITHCODE", "FUNCTION LIST LIBRARYNAME l*", "FUNCTION LIST LIBRARYNAME x",
    "FUNCTION LIST LIBRARYNAME", "FUNCTION LIST x", "FUNCTION LIST WITHCODE WITHCODE", "FUNCTION LIST LIBRARYNAME a LIBRARYNAME b",
    "FUNCTION STATS", "FUNCTION DUMP", load("redis.register_function('F1',%s)" % NOTHING, "other"),
    "FUNCTION DELETE lib", "FUNCTION DELETE lib", "FUNCTION DELETE", "FUNCTION KILL",
    load("redis.register_function{function_name='ro',callback=function(k,a) return redis.call('get',k[1]) end,"
         "flags={'no-writes'},description='reads'}"),
    "FCALL_RO ro 1 x", "FCALL ro 1 x", "FUNCTION LIST", "FUNCTION FLUSH SYNC", "FUNCTION LIST", "FUNCTION DUMP",
    load("local x=1"), load("x x"), load("error('boo')"), load("return foo"), load("redis.call('get','x')"), load("foo=1"),
    load("local x=math.floor(1)"), load("local x=_G"), load("while true do end"),
    'FUNCTION LOAD "redis.register_function()"', 'FUNCTION LOAD "#!lua\\nx"', 'FUNCTION LOAD "#!lua"', 'FUNCTION LOAD "#!py name=a\\nx"',
    'FUNCTION LOAD "#!lua name=a name=b\\nx"', 'FUNCTION LOAD "#!lua foo=a\\nx"', 'FUNCTION LOAD "#!lua name=a-b\\nx"',
    'FUNCTION LOAD "#!lua name=\\nx"', "FUNCTION LOAD", "FUNCTION LOAD x y", "FUNCTION LOAD REPLACE",
    'FUNCTION LOAD "#! name=a\\nx"', 'FUNCTION LOAD "#!lua name=\\"a-b\\"\\nx"', 'FUNCTION LOAD "#!lua name=\\"a\\nx"',
    "FUNCTION RESTORE a b c",
    *[load("redis.register_function" + call) for call in (
        "('a-b',%s)" % NOTHING, "('f')", "()", "({},%s)" % NOTHING, "('f',1)", "(1,2,3)", "{}", "{function_name='f'}",
        "{callback=%s}" % NOTHING, "{function_name='f',callback=%s,flags={'x'}}" % NOTHING,
        "{function_name='f',callback=%s,flags=1}" % NOTHING, "{function_name='f',callback=%s,foo=1}" % NOTHING,
        "{function_name='f',callback=1}", "('f',%s) redis.register_function('f',%s)" % (NOTHING, NOTHING))],
    load("redis.register_function('e',function() error('boo') end) redis.register_function('g',function() return foo end) "
         "redis.register_function('s',function() foo=1 end) redis.register_function('w',function(k) return redis.call('set',k[1],1) end) "
         "redis.register_function('r',function() redis.register_function('x',function() end) end) "
         "redis.register_function('k',function() return KEYS end) redis.register_function('f',function() return redis.call('fcall','f',0) end) "
         "redis.register_function('m',function(k,a) return {math.floor(a[1]),string.upper(a[1]),#k} end)"),
    "FCALL e 0", "FCALL g 0", "FCALL s 0", "FCALL w 1 key", "GET key", "FCALL r 0", "FCALL k 0", "FCALL f 0", "FCALL m 1 k 3.7",
    "FCALL_RO w 1 k", "FUNCTION FLUSH", "FCALL e 0",
    # what a Redis 7.0 dumped, compressed
    r'''FUNCTION RESTORE "\xf5\xc3@w@\xb4\x1f#!lua name=packed\x0a-- a comment o\x14f many equal bytes: =\xe02\x00\x1d\x0aredis.register_function('p1',\xe0\x00\x0d\x10) return 'it was \x80\x9c\x05' end)\x0a\x00\xdfPlb\x88O$Y"''',
    "FCALL p1 0", "FUNCTION FLUSH",
    r'FUNCTION RESTORE x', r'FUNCTION RESTORE x y', "FUNCTION FLUSH",
]

FAMILIES = {
    "scripts": [part(replies), part(calls), part(kept), part(guards)],
    "functions": [functions],
    "lua": [part(strings), part(tables), part(numbers)],
    "lua_packs": [part(packs)],
    "lua_json": [part(json)],
}
