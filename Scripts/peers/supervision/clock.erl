%% Moves the clock of virtual_clock.c, and knows whether a process waits for it.
-module(clock).
-export([start/0, sleep/1, has_sleepers/0, pass_second/0]).

start() ->
    ets:new(sleepers, [named_table, public]),
    {ok, File} = file:open(os:getenv("VIRTUAL_CLOCK"), [read, write, raw]),
    put(clock, {File, 0}).

sleep(Seconds) ->
    ets:insert(sleepers, {self()}),
    timer:sleep(1000 * Seconds),
    ets:delete(sleepers, self()).

%% A supervisor's timeout can pass only while a child sleeps, so no other timer matters.
has_sleepers() ->
    [ets:delete(sleepers, Pid) || {Pid} <- ets:tab2list(sleepers), not is_process_alive(Pid)],
    ets:info(sleepers, size) > 0.

%% Returns when all timers of this second have fired. The runtime rounds a timer up, so the clock moves 2 ms more.
pass_second() ->
    {File, Before} = get(clock),
    Now = Before + 1002,
    Timer = erlang:start_timer(1000, self(), passed),
    ok = file:pwrite(File, 0, <<Now:64/native>>),
    put(clock, {File, Now}),
    await(Timer).

%% An idle runtime would sleep for the timer's real time.
await(Timer) -> receive {timeout, Timer, passed} -> ok after 0 -> erlang:yield(), await(Timer) end.
