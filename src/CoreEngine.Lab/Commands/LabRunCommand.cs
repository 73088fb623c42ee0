using System.CommandLine;
using System.Threading.Tasks;
using CoreEngine.Cli.Config;
using CoreEngine.Cli.Demo;
using CoreEngine.Cli.Keys;
using CoreEngine.IO.Ring;
using CoreEngine.Simulation.Tracing;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine-lab run</c>: the server's replica, with options that trace it or make it faulty.</summary>
internal static class LabRunCommand
{
    private static readonly Option<string?> Trace = Syntax.Option<string?>(
        "--protocol-trace", "Appends the protocol's steps to this file, for 'check --trace'. Slow.");

    private static readonly Option<bool> Equivocate =
        Syntax.Option<bool>("--equivocate", "Makes this HotStuff replica sign conflicting messages.");

    private static readonly Option<bool> NearWrap =
        Syntax.Option<bool>("--counters-near-wrap", "Starts the engine's 32-bit counters just below their limit.");

    /// <summary>The options that <c>coreengine run</c> lacks.</summary>
    internal static Option[] Options => [Trace, Equivocate, NearWrap];

    internal static Command Create()
    {
        Command command = RunCommand.Create();
        command.Description = "Runs one replica as 'coreengine run' does, with options for tests.";
        foreach (Option option in Options)
        {
            command.Add(option);
        }

        command.SetAction((parsed, _) => RunAsync(parsed, RunCommand.Load(parsed)));
        return command;
    }

    private static async Task<int> RunAsync(ParseResult parsed, ReplicaConfig config)
    {
        string? path = parsed.GetValue(Trace);
        Syntax.Check(
            path is null || !config.IsHotStuff, "--protocol-trace: records only Raft; omit it for a HotStuff replica");
        Syntax.Check(
            path is null || config.Options is { Zone: null, InSyncTimeout: null },
            "--protocol-trace: cannot record membership changes; omit it with zone or inSyncTimeoutMs");
        using ProcessTrace? trace = ProtocolTraceFile.Append(path);
        return await RunCommand.RunAsync(parsed, config, options => options with
        {
            Taps = parsed.GetValue(Equivocate) ? Equivocating(config) : trace?.Taps,
            CounterStart = parsed.GetValue(NearWrap) ? WrappingCounters.NearWrap : 0,
        });
    }

    private static EngineTaps Equivocating(ReplicaConfig config)
    {
        if (config is not { IsHotStuff: true, Options.Cluster: { } cluster })
        {
            throw new BadInputException("--equivocate: needs a HotStuff configuration that sets \"cluster\"");
        }

        var keys = new ServedKeys(config.Keys, config.Replica);
        return new(static core => core, transport => new EquivocatingTransport(transport, keys.Keys, cluster));
    }
}
