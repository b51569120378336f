#!/bin/sh
setsid redis-cli eval "redis.call('set','x',1) local t=redis.call('time')[1]+0 local i=0 while i<2500000000 do i=i+1 end" 0 >>bg.log 2>&1 </dev/null &
