%% Erlang's side of Scripts/bench-cluster. It has the commands and answers of Tests/Programs/ClusterLoad.
-module(distribution).
-export([main/1]).

%% The arguments are all nodes. The second one receives the messages.
main([_, Target | _] = Nodes) -> read_commands(Nodes, Target).

read_commands(Nodes, Target) ->
    case io:get_line("") of
        eof -> halt();
        Line ->
            [Command | Numbers] = string:lexemes(Line, " \n"),
            Figures = run(Command, [list_to_integer(N) || N <- Numbers], Nodes, Target),
            io:format("{~s}~n", [lists:join(",", [io_lib:format("\"~s\":~w", [K, V]) || {K, V} <- Figures])]),
            read_commands(Nodes, Target)
    end.

run("status", [], Nodes, _) ->
    Ready = [Node || Node <- Nodes, net_adm:ping(Node) =:= pong],
    ok = global:sync(),
    [{ready, length(Ready)}];
run("serve", [], _, _) -> [];
run("round-trips", [Ms, Pairs], _, Target) ->
    Echoes = [echo_on(Target) || _ <- lists:seq(1, Pairs)],
    Figures = rate(Ms, fun(End) ->
        lists:sum([result(Job) || Job <- [job(fun() -> bounce(Echo, End, 1) end) || Echo <- Echoes]])
    end),
    [exit(Echo, kill) || Echo <- Echoes],
    Figures;
run("one-way", [Ms], _, Target) ->
    rate(Ms, fun(End) ->
        Echo = echo_on(Target),
        Sent = flood(Echo, End, 0),
        Echo ! {total, self()},
        Sent = receive {total, Received} -> Received end,
        exit(Echo, kill),
        Sent
    end);
run("pings", [Ms, Size], _, Target) ->
    {Echo, Sink, Bytes} = {echo_on(Target), echo_on(Target), binary:copy(<<7>>, Size)},
    Start = clock(),
    End = Start + Ms * 1000,
    Hauler = job(fun() -> haul(Sink, Bytes, End, 0) end),
    Times = lists:sort(ping(Echo, End)),
    Hauled = result(Hauler),
    [exit(Pid, kill) || Pid <- [Echo, Sink]],
    [{p99_ms, lists:nth((length(Times) * 99 + 99) div 100, Times) / 1000},
     {megabytes_per_second, Hauled * Size / (clock() - Start)}];
run("register", [Ms], _, _) -> rate(Ms, fun(End) -> register_until(End, 0) end).

%% Microseconds.
clock() -> erlang:monotonic_time(microsecond).

rate(Ms, Work) ->
    Start = clock(),
    Count = Work(Start + Ms * 1000),
    [{count, Count}, {seconds, (clock() - Start) / 1.0e6}].

job(Work) ->
    Parent = self(),
    spawn_link(fun() -> Parent ! {self(), Work()} end).

result(Job) -> receive {Job, Result} -> Result end.

echo_on(Node) -> spawn(Node, fun() -> echo(0) end).

echo(Count) ->
    receive
        {ping, Sender, Number} -> Sender ! {pong, Number}, echo(Count);
        {add, _} -> echo(Count + 1);
        {total, Sender} -> Sender ! {total, Count}, echo(Count);
        {bytes, Sender, Bytes} -> Sender ! {pong, byte_size(Bytes)}, garbage_collect(), echo(Count)
    end.

bounce(Echo, End, Count) ->
    Echo ! {ping, self(), Count},
    receive {pong, Count} -> ok end,
    case Count rem 16 =:= 0 andalso clock() >= End of
        true -> Count;
        false -> bounce(Echo, End, Count + 1)
    end.

flood(Echo, End, Sent) ->
    case Sent rem 1024 =:= 0 andalso clock() >= End of
        true -> Sent;
        false -> Echo ! {add, Sent}, flood(Echo, End, Sent + 1)
    end.

ping(Echo, End) ->
    Echo ! {ping, self(), clock()},
    Time = receive {pong, Start} -> clock() - Start end,
    case clock() >= End of
        true -> [Time];
        false -> timer:sleep(1), [Time | ping(Echo, End)]
    end.

haul(Sink, Bytes, End, Count) ->
    case clock() >= End of
        true -> Count;
        false -> Sink ! {bytes, self(), Bytes}, receive {pong, _} -> haul(Sink, Bytes, End, Count + 1) end
    end.

register_until(End, Count) ->
    case clock() >= End of
        true -> Count;
        false ->
            yes = global:register_name({node(), End, Count}, echo_on(node())),
            register_until(End, Count + 1)
    end.
