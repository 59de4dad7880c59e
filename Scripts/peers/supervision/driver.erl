%% Runs scenarios of supervision on Erlang/OTP. Scripts/lib/otp_scenarios.py describes the input and the output.
%% Start it with one scheduler (+S 1): all is then quiet when only the driver is active.
-module(driver).
-export([main/0, perform/1]).
-import(recorder, [lookup/1, pid/1, is_alive/1]).

main() ->
    logger:set_primary_config(level, none),
    %% A process would look quiet while it waits for code to load, or for the logger to cache a module's level.
    [logger:allow(error, Module) || Module <- [gen_server, proc_lib, supervisor]],
    [code:ensure_modules_loaded(element(2, application:get_key(Library, modules))) || Library <- [kernel, stdlib]],
    ok = code:ensure_modules_loaded([child, clock, recorder]),
    recorder:start(),
    clock:start(),
    read([], []),
    halt().

read(Nodes, Events) ->
    case io:get_line("") of
        eof -> ok;
        Line ->
            case string:lexemes(Line, " \n") of
                [Kind, Name, Parent | Settings] when Kind == "supervisor"; Kind == "dynamic"; Kind == "worker" ->
                    Node = maps:from_list([list_to_tuple(string:split(Setting, "=")) || Setting <- Settings]),
                    read(Nodes ++ [Node#{kind => Kind, name => Name, parent => Parent}], Events);
                ["run", First, Count] ->
                    Seeds = lists:seq(list_to_integer(First), list_to_integer(First) + list_to_integer(Count) - 1),
                    io:put_chars([[play(Nodes, Events, Seed), "\n"] || Seed <- Seeds]),
                    read([], []);
                Event -> read(Nodes, Events ++ [Event])
            end
    end.

play(Nodes = [Top | _], Events, Seed) ->
    ets:insert(run, [{seed, Seed}, {nodes, Nodes} | [{{node, Name}, Node} || Node = #{name := Name} <- Nodes]]),
    Owner = spawn(fun() -> own(Top) end),
    First = finish_step(Nodes),
    Steps = [begin perform(Event), finish_step(Nodes) end || Event <- Events],
    Owner ! stop,
    finish_step([]),
    ets:delete_all_objects(run),
    lists:join("|", [First | Steps]).

%% Is the parent of the top supervisor, whose start may wait for the clock.
own(Top) ->
    process_flag(trap_exit, true),
    rand:seed(exsp, lookup(seed)),
    child:start_link(Top),
    receive stop -> exit(shutdown) end.

finish_step(Nodes) ->
    pass_time(1),
    %% GROUP_RESTART_KEEPS_MAIL: only the workers that are still alive report their exits and DOWNs.
    Workers = [Name || #{kind := "worker", name := Name} <- Nodes, is_alive(Name)],
    Reports = [lists:join(" ", [Name | Entry]) || Name <- Workers, Entry <- gen_server:call(pid(Name), report)],
    ets:insert(run, [{{finished, pid(Name)}, true} || #{name := Name} <- Nodes, not is_alive(Name)]),
    lists:join(",", recorder:take() ++ Reports).

pass_time(Second) ->
    until_quiet(),
    clock:has_sleepers() andalso
        begin
            recorder:log(["@" ++ integer_to_list(Second)]),
            clock:pass_second(),
            pass_time(Second + 1)
        end.

until_quiet() ->
    erlang:yield(),
    erlang:statistics(total_active_tasks_all) == 1 orelse until_quiet().

perform([Verb, Name | Others] = Event) ->
    [gen_server:cast(pid(Other), work) || Verb == "stop" orelse Verb == "remove", Other <- Others, is_alive(Other)],
    Node = #{parent := Parent} = lookup({node, Name}),
    case {Verb, is_alive(Parent), is_alive(Name)} of
        {"add", true, false} -> aside(fun() -> supervisor:start_child(pid(Parent), [Node]) end);
        {"remove", true, _} -> remove(lookup({node, Parent}), Name);
        {_, _, IsAlive} when not IsAlive; Verb == "add"; Verb == "remove" -> ok;
        {"stop", _, _} -> aside(fun() -> gen_server:stop(pid(Name), shutdown, infinity) end);  % STOP_IS_NOT_TRAPPED
        {"kill", _, _} -> [exit(Pid, kill) || Pid <- [pid(Name) | supervisors_below(Name)]];
        _ -> gen_server:cast(pid(Name), Event)
    end.

%% The call may wait for the clock, which only the driver moves.
aside(Call) -> spawn(fun() -> catch Call() end).

%% KILL_TAKES_DESCENDANTS
supervisors_below(Name) ->
    [Pid || #{kind := Kind, name := Child, parent := Parent} <- lookup(nodes), Parent == Name, Kind /= "worker",
            is_alive(Child), Pid <- [pid(Child) | supervisors_below(Child)]].

%% Sends `terminate_child` and `delete_child` without waiting, so that no restart comes between them.
remove(#{kind := "dynamic", name := Parent}, Name) -> request(Parent, [{terminate_child, pid(Name)} || is_alive(Name)]);
remove(#{name := Parent}, Name) -> request(Parent, [{terminate_child, Name}, {delete_child, Name}]).

request(Name, Requests) ->
    Supervisor = pid(Name),
    erlang:yield(),  % A new time slice, so that this process is not preempted.
    [Supervisor ! {'$gen_call', {whereis(recorder), ignored}, Request} || Request <- Requests].
