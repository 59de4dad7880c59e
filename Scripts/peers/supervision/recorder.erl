%% Keeps the log of a step, and the table `run` that the processes of one run share.
-module(recorder).
-export([start/0, started/1, log/1, take/0, word/1, lookup/1, pid/1, is_alive/1]).

start() ->
    ets:new(run, [named_table, public]),
    register(recorder, spawn_opt(fun() -> record(#{}, []) end, [{priority, max}])).

%% Logs the start of the calling process, and later its end.
started(Name) -> tell({start, Name}).
log(Words) -> tell({log, Words}).
take() -> tell(take).

lookup(Key) -> case ets:lookup(run, Key) of [{_, Value}] -> Value; [] -> undefined end.
pid(Name) -> lookup({pid, Name}).
is_alive(Name) -> is_pid(pid(Name)) andalso is_process_alive(pid(Name)).

word({shutdown, {failed_to_start_child, _, _}}) -> "unstarted";
word({shutdown, killed}) -> "killed";
word(Reason) when Reason == normal; Reason == shutdown; Reason == killed; Reason == noproc -> atom_to_list(Reason);
word(_) -> "failed".

tell(Request) -> recorder ! {self(), Request}, receive {recorder, Answer} -> Answer end.

record(Names, Log) ->
    receive
        {ignored, _Reply} -> record(Names, Log);
        {From, take} -> From ! {recorder, lists:reverse(Log)}, record(Names, []);
        {From, {start, Name}} ->
            monitor(process, From),
            From ! {recorder, ok},
            record(Names#{From => Name}, [[Name, " start"] | Log]);
        {From, {log, Words}} -> From ! {recorder, ok}, record(Names, [lists:join(" ", Words) | Log]);
        {'DOWN', _, _, Pid, Reason} ->
            {Name, Rest} = maps:take(Pid, Names),
            ets:insert(run, {{reason, Pid}, word(Reason)}),
            record(Rest, [[Name, " end ", word(Reason)] | Log])
    end.
