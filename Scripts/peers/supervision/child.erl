%% The supervisors and workers of a scenario, as callbacks of OTP's `supervisor` and `gen_server`.
-module(child).
-behaviour(gen_server).
-export([start_link/1, jitter/0]).
-export([init/1, handle_continue/2, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).
-import(recorder, [lookup/1, pid/1, word/1]).

start_link(Node = #{kind := Kind}) ->
    jitter(),
    Result = case Kind of
        "worker" -> gen_server:start_link(?MODULE, {Node, self()}, []);
        _ -> supervisor:start_link(?MODULE, {Node, self()})
    end,
    jitter(),
    Result.

%% Varies the interleaving: lets others run, or has this process preempted soon.
jitter() ->
    case rand:uniform(4) of
        1 -> [erlang:yield() || _ <- lists:seq(1, 1 bsl rand:uniform(5))];
        2 -> erlang:yield(), erlang:bump_reductions(4000 - rand:uniform(1 bsl (3 + rand:uniform(5))));
        _ -> ok
    end.

init({Node = #{kind := Kind, name := Name}, Parent}) ->
    rand:seed(exsp, 1000000 * lookup(seed) + ets:update_counter(run, processes, 1, {processes, 0})),
    process_flag(priority, element(rand:uniform(4), {low, normal, normal, high})),
    recorder:started(Name),
    ets:insert(run, [{{pid, Name}, self()}, {{name, self()}, Name}, {{parent, self()}, Parent}]),
    Children = [Child || Child = #{parent := Above} <- lookup(nodes), Above == Name],
    case Kind of
        "supervisor" -> {ok, {flags(Node), [specification(Child, [Child]) || Child <- Children]}};
        "dynamic" ->
            Model = hd(Children ++ [#{kind => "worker", name => Name}]),
            {ok, {(flags(Node))#{strategy => simple_one_for_one}, [specification(Model, [])]}};
        "worker" ->
            process_flag(trap_exit, is_map_key("traps", Node)),
            begin_worker(Node#{heard => []}, next_outcome("starts", Node))
    end.

%% Supervisors

flags(Node) ->
    #{strategy => list_to_atom(maps:get("strategy", Node, "one_for_one")),
      intensity => list_to_integer(maps:get("intensity", Node, "5")),
      period => 10000000,
      auto_shutdown => case Node of #{"auto" := Which} -> list_to_atom(Which ++ "_significant"); _ -> never end}.

specification(Node = #{kind := Kind, name := Name}, Arguments) ->
    Common = #{id => Name,
               start => {?MODULE, start_link, Arguments},
               restart => list_to_atom(maps:get("restart", Node, "permanent")),
               significant => is_map_key("significant", Node),
               type => if Kind == "worker" -> worker; true -> supervisor end},
    case Node of
        #{"shutdown" := "kill"} -> Common#{shutdown => brutal_kill};
        #{"shutdown" := "infinity"} -> Common#{shutdown => infinity};
        #{"shutdown" := Seconds} -> Common#{shutdown => 1000 * list_to_integer(Seconds)};
        _ -> Common
    end.

%% Workers

%% START_DOES_NOT_WAIT
begin_worker(Node = #{"starting" := _}, Outcome) -> {ok, Node, {continue, {start, Outcome}}};
begin_worker(_, $x) -> {stop, broken};
begin_worker(_, $i) -> ignore;
begin_worker(Node, _) ->
    case connect_as_declared(Node) of
        ok -> {ok, Node};
        noproc -> {ok, Node, {continue, noproc}}  % LINK_TO_ENDED_FAILS_LATER
    end.

handle_continue(noproc, Node) -> jitter(), {stop, noproc, Node};
handle_continue({start, Outcome}, Node = #{name := Name, "starting" := Seconds}) ->
    clock:sleep(list_to_integer(Seconds)),
    jitter(),
    recorder:log([Name, "ready"]),
    case Outcome of
        $x -> {stop, unready, Node};
        _ -> continue(connect_as_declared(Node), Node)
    end.

continue(ok, Node) -> {noreply, Node};
continue(Reason, Node) -> {stop, Reason, Node}.

next_outcome(Hook, Node = #{name := Name}) ->
    Call = ets:update_counter(run, {Hook, Name}, 1, {{Hook, Name}, 0}),
    Outcomes = maps:get(Hook, Node, ""),
    Call =< length(Outcomes) andalso lists:nth(Call, Outcomes).

connect_as_declared(Node) ->
    connect("monitor", maps:get("monitor", Node, ""), Node),
    Result = connect("link", maps:get("link", Node, ""), Node),
    jitter(),
    Result.

connect(Verb, Other, #{name := Name}) ->
    case {Verb, pid(Other)} of
        {_, undefined} -> ok;
        {"monitor", Pid} -> monitor(process, Pid), ok;
        {"unlink", Pid} -> unlink(Pid), ok;
        {"link", Pid} ->
            is_process_alive(Pid) orelse recorder:log([Name, "missed", Other]),
            try link(Pid) of true -> ok catch error:noproc -> noproc end
    end.

handle_cast(work, Node = #{name := Name}) ->
    clock:sleep(1),
    jitter(),
    recorder:log([Name, "handled"]),
    {noreply, Node};
handle_cast(["fail", _], Node) -> {stop, broken, Node};
handle_cast(["return", _], Node) -> {stop, normal, Node};
handle_cast(["retire", Name], Node) -> driver:perform(["remove", Name]), {stop, normal, Node};
handle_cast(["interrupt", _], Node) ->
    process_flag(trap_exit, false),  % STOP_IS_NOT_TRAPPED
    exit(self(), shutdown),
    {stop, broken, Node};
handle_cast([Verb, _, Other], Node) -> continue(connect(Verb, Other, Node), Node).

handle_call(report, _, Node = #{heard := Heard}) ->
    {reply, [["answers"] | lists:flatmap(fun entries/1, Heard)], Node#{heard := []}}.

entries({'EXIT', Pid, Reason}) -> [["exit", lookup({name, Pid}), word(Reason)]];
entries({'DOWN', _, _, Pid, Reason}) ->
    %% MONITOR_OUTLASTS_RESTART: follows the child to the latest process that the same supervisor has started for it.
    Name = lookup({name, Pid}),
    IsFinished = lookup({finished, Pid}) == true,  % FINISHED_CHILD_GETS_NEW_REFERENCE
    Latest = case not IsFinished andalso lookup({parent, pid(Name)}) == lookup({parent, Pid}) of
        true -> pid(Name);
        false -> Pid
    end,
    case is_process_alive(Latest) of
        true -> monitor(process, Latest), [];
        false when Latest == Pid -> [["down", Name, word(Reason)]];
        false -> [["down", Name, lookup({reason, Latest})]]
    end.

handle_info(Signal, Node = #{heard := Heard}) -> jitter(), {noreply, Node#{heard := [Signal | Heard]}}.

terminate(killed, _) -> jitter();  % KILL_SKIPS_STOPPING
terminate(unready, _) -> jitter();  % A start that fails in `init` has no `terminate` either.
terminate(Reason, Node) ->
    jitter(),
    [take_time(list_to_integer(Seconds), own_limit(Node), Reason) || #{"stopping" := Seconds} <- [Node]],
    next_outcome("stops", Node) == $x andalso exit(broken).

take_time(Seconds, Limit, Reason) ->
    clock:sleep(min(Seconds, Limit)),
    jitter(),
    %% After a stop, the supervisor must not take the kill for a failure.
    Seconds > Limit andalso exit(if Reason == shutdown -> {shutdown, killed}; true -> killed end).

%% TIMEOUT_LIMITS_EVERY_END. A supervisor monitors the child that it stops, and then only OTP's own timeout applies.
own_limit(Node) ->
    {monitored_by, Watchers} = process_info(self(), monitored_by),
    case {lists:member(lookup({parent, self()}), Watchers), maps:get("shutdown", Node, "5")} of
        {true, _} -> infinity;
        {_, "infinity"} -> infinity;
        {_, "kill"} -> 5;
        {_, Seconds} -> list_to_integer(Seconds)
    end.
