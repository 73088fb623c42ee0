using System;
using System.CommandLine;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Admin;
using CoreEngine.Cli.Config;
using CoreEngine.Cli.Documents;
using CoreEngine.Cli.Keys;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Server;
using CoreEngine.IO.Pools;
using CoreEngine.Shards;

namespace CoreEngine.Cli.Commands;

/// <summary>
/// <c>coreengine run --config replica.json</c>: one replica, served over RESP until a signal ends it.
/// </summary>
internal static class RunCommand
{
    internal const string GroupName = "kv";

    private const string WithParent = "--stop-with-parent";

    private const string HangupNote = "SIGHUP changes nothing: certificates and passwords reload by themselves, other "
        + "settings need a restart, and SIGTERM stops the server";

    internal static Command Create()
    {
        var config = Syntax.Required<string>(
            "--config", "The replica's configuration: JSON with comments, see the sample replica.json.");
        var replica = Syntax.Option<uint?>(
            "--replica", "With replicas and address in the file: this machine's ID. Default: from its host name.");
        var join = Syntax.Option<bool>(
            "--join", "Joins a running cluster: waits until 'coreengine admin add' adds this replica.");
        var withParent = new Option<bool>(WithParent)
        {
            Description = "Stops when standard input closes, so that the replica cannot outlive its parent.",
            Hidden = true,
        };
        var command = new Command(
            "run",
            "Runs one replica of the key-value store and serves it over RESP. READLEVEL and SESSION control how a "
            + "connection reads and writes.")
        {
            config, replica, join, withParent,
        };
        command.SetAction((parsed, _) => RunAsync(parsed, Load(parsed), static options => options));
        return command;
    }

    /// <summary>The servers of a demo inherit variables that were not meant for them.</summary>
    internal static ReplicaConfig Load(ParseResult parsed) => ReplicaConfigReader.Load(
        parsed.GetRequiredValue<string>("--config"),
        replica: parsed.GetValue<uint?>("--replica"),
        variables: parsed.GetValue<bool>(WithParent) ? null : Environment.GetEnvironmentVariables());

    /// <summary>Runs the replica with the engine options that <paramref name="adjust"/> returns.</summary>
    internal static async Task<int> RunAsync(
        ParseResult parsed, ReplicaConfig config, Func<EngineOptions, EngineOptions> adjust)
    {
        bool joins = parsed.GetValue<bool>("--join");
        Syntax.Check(!joins || config.Layout is null, $"--join: {LayoutSettings.Conflict}");
        ServedKeys? keys = config.Keys.Length == 0 ? null : new ServedKeys(config.Keys, config.Replica);
        using var stop = new StopSignal { Hangup = static () => { } };
        if (parsed.GetValue<bool>(WithParent))
        {
            ParentWatch.Start(stop.Stop);
        }

        using var console = new ReplicaConsole();
        stop.Hangup = () => console.Log(HangupNote);
        EngineOptions options =
            adjust(config.ToEngineOptions(console.Log) with { Join = config.Options.Join || joins });
        try
        {
            if (await RunAsync(config, options, keys, console, stop.Token) is not { } fault)
            {
                return ExitCode.Ok;
            }

            // After the shutdown, so that the cause is the last line and is not buried under closing connections.
            console.Error($"fault: {fault}");
            return ExitCode.Fault;
        }
        catch (OperationCanceledException) when (stop.Token.IsCancellationRequested)
        {
            console.Print("stopped: the replica was not ready yet");
            return ExitCode.Ok;
        }
    }

    /// <summary>Opens the replica, which may take long if peers are not up, and serves.</summary>
    private static async Task<string?> RunAsync(
        ReplicaConfig config, EngineOptions options, ServedKeys? keys, ReplicaConsole console, CancellationToken stop)
    {
        var security = new ClientSecurity(config, console.Log);
        if (security.Anonymous == Access.Admin
            && Environment.GetEnvironmentVariable(AdminConnection.PasswordVariable) is [_, ..])
        {
            console.Log($"this server has no password: {AdminConnection.PasswordVariable} is only for the tool's other "
                + "commands; set clientPasswordFile and adminPasswordFile");
        }

        OptionsCheck.Verify(DurationLimits.Apply(options));
        await RuntimeWarmup.RunAsync();
        var start = new PilotedStart(options)
        {
            Backups = (config.BackupDirectory, static file => $"run 'coreengine restore {file} --config FILE' there"),
        };
        await using Engine engine =
            options.Layout is null ? await Engine.OpenAsync(options, stop) : await start.OpenAsync(stop);
        var machine = new KeyValueMachine(new KeyValueStoreOptions()) { IsByzantine = config.IsHotStuff };
        GroupOptions protocol = keys is null ? GroupOptions.Raft()
            : config.IsHotStuff ? GroupOptions.HotStuff(keys.Keys, config.HotStuff)
            : GroupOptions.Raft(keys.Keys);
        var snapshots = new SnapshotOptions
        {
            RetainFor = TimeSpan.FromSeconds(config.RetainLogSeconds),
            RetainBytes = config.RetainLogBytes,
        };
        Group group = await engine.OpenGroupAsync(GroupName, machine, protocol with { Snapshots = snapshots }, stop);
        long heapBytes = HeapLimit.Bytes;
        engine.Host.Options.Budget!.CountsWholeHeap = true;
        var memory = new MemoryBudget(
            machine.Store, heapBytes, config.MaxMemoryBytes, config.Options.Peers.Count * config.Options.Shards)
        {
            HeapInUse = engine.Host.Options.Budget.Measure,
        };

        // Documents tolerate only crashes, so a Byzantine engine has none.
        await using ServedDocument? document =
            config.IsHotStuff ? null : ServedDocument.Begin(engine, console.Log, config.DocumentCopies);
        var state = new ServerState(
            new ServedEngine(engine, options), group, memory, config.ConnectionsMax, console.Log)
        {
            Documents = document,
            Keys = keys,
            Security = security,
        };
        await using RespServer server = RespServer.Start(config.Client, state);
        console.Log($"cluster {engine.Cluster}; {engine.Recovery}; {engine.Backends}");
        console.Log($"limits: {memory.DataBytesMax >> 20} MiB of keys and values, {state.ConnectionsMax} clients "
            + $"(heap {heapBytes >> 20} MiB, {ProcessLimits.OpenFiles} open files)");
        if (!IPAddress.IsLoopback(config.Client.Address) && !config.IsClientPortSecure)
        {
            console.Log($"serving remote clients at {server.Endpoint} {security.Risk} (remoteClientsInPlaintext)");
        }

        console.Print(
            $"{ReplicaConsole.ReadyWord} replica {engine.Replica} serves clients at {server.Endpoint}, "
            + $"replicas at {config.Options.Listen}, "
            + $"acknowledges at {group.Durability}");
        return await ServeAsync(engine, group, console, stop);
    }

    /// <summary>Serves until a signal or a fault of the engine.</summary>
    /// <returns>The reason for the fault, or null after a signal.</returns>
    private static async Task<string?> ServeAsync(
        Engine engine, Group group, ReplicaConsole console, CancellationToken stop)
    {
        Task stopped = group.Stopped.WaitAsync(stop);
        await stopped.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (stop.IsCancellationRequested)
        {
            console.Print($"stopping: replica {engine.Replica} is finishing its requests");
            return null;
        }

        EngineFault? fault = group.Fault ?? engine.Fault;
        return fault?.Reason ?? "the group stopped";
    }
}
