using System;
using System.CommandLine;
using System.ComponentModel;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Admin;
using CoreEngine.Cli.Config;
using CoreEngine.Recipes.Locks;
using CoreEngine.Settings;

namespace CoreEngine.Cli.Locking;

/// <summary><c>coreengine lock NAME -- COMMAND</c>: runs a program while holding a lock of a running cluster.</summary>
internal static class LockTool
{
    internal const int Unavailable = 69;
    internal const int TimedOut = 75;
    internal const int Lost = 76;
    internal const int CannotRun = 126;
    internal const int NotFound = 127;

    private const string TokenVariable = "COREENGINE_FENCING_TOKEN";

    private static readonly Argument<string> Name = new("NAME") { Description = "The lock's name." };

    private static readonly Argument<string[]> Program = new("COMMAND")
    {
        Description = "The program and its arguments, after '--'.",
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Option<string> Connect = Syntax.Required<string>(
        "--connect", "Client addresses as HOST:PORT, separated by commas. Name several to survive the loss of one.");

    private static readonly Option<string?> WaitSeconds = Syntax.Option<string?>(
        "--timeout", $"Seconds, or a time such as 2m, to wait before exiting with {TimedOut}. Default: forever.");

    private static readonly Option<string> LeaseSeconds = Syntax.Option<string>(
        "--lease", "10", "Seconds, or a time such as 2m, for which the lock outlasts a crash or a lost link.");

    private static readonly Option<int> Count = Syntax.Option<int>("--count", 1, "How many may hold the lock at once.");

    internal static Command Create()
    {
        var command = new Command(
            "lock",
            $"Runs a program under a lock, with the fencing token in ${TokenVariable}. If the lock cannot be kept, it "
            + $"stops the program in time and exits with {Lost}.")
        {
            Name, Program, Connect, WaitSeconds, LeaseSeconds, Count,
        };
        command.SetAction((parsed, _) => RunAsync(parsed));
        return AdminConnection.AddLoginOptions(command);
    }

    private static async Task<int> RunAsync(ParseResult parsed)
    {
        string[] addresses = Validate(parsed);
        TimeSpan lease = Seconds(LeaseSeconds, parsed.GetRequiredValue(LeaseSeconds), 1, 3600);
        TimeSpan timeout = parsed.GetValue(WaitSeconds) is { } seconds
            ? Seconds(WaitSeconds, seconds, 0, 2_000_000)
            : Timeout.InfiniteTimeSpan;
        using var signals = new SignalRelay();
        using var transport = new RespLockTransport(
            addresses,
            (address, stop) => AdminConnection.OpenAsync(parsed, address, stop),
            TimeSpan.FromSeconds(double.Min(lease.TotalSeconds / 8, 0.5)));
        var provider = new LockProvider(transport, new LockOptions { LeaseDuration = lease });
        string name = parsed.GetRequiredValue(Name);
        LockHandle? handle = null;
        try
        {
            handle = await provider.CreateSemaphore(name, parsed.GetValue(Count))
                .TryAcquireAsync(timeout, signals.Cancelled);
            return handle is null
                ? Fail(TimedOut, $"lock '{name}' was still taken after {timeout.TotalSeconds} s (--timeout)")
                : Run(parsed.GetRequiredValue(Program), handle, lease, signals);
        }
        catch (LockRefusedException error)
        {
            return Fail(error.Refusal == LockRefusal.CountMismatch ? ExitCode.BadInput : Unavailable, error.Message);
        }
        catch (OperationCanceledException) when (signals.Cancelled.IsCancellationRequested)
        {
            return 128 + signals.Signal;
        }
        finally
        {
            await signals.LimitAsync(ReleaseAsync());
        }

        async Task ReleaseAsync()
        {
            await (handle?.DisposeAsync() ?? default);
            await provider.DisposeAsync();
        }
    }

    /// <returns>The addresses.</returns>
    private static string[] Validate(ParseResult parsed)
    {
        string[] addresses = parsed.GetRequiredValue(Connect).Split(',', StringSplitOptions.TrimEntries);
        int afterDashes = parsed.Tokens.SkipWhile(static token => token.Value != "--").Skip(1).Count();
        string? problem = !OperatingSystem.IsLinux() ? "lock: runs only on Linux"
            : afterDashes != parsed.GetRequiredValue(Program).Length
                ? "lock: write the name and the options, then '--', then the program"
            : !LockLimits.IsName(parsed.GetRequiredValue(Name))
                ? $"NAME: must have 1 to {LockLimits.NameBytesMax} bytes"
            : parsed.GetValue(Count) < 1 ? $"{Count.Name}: must be at least 1"
            : null;
        Array.ForEach(addresses, static address => EndpointText.Parse(Connect.Name, address));
        return problem is null ? addresses : throw new BadInputException(problem);
    }

    private static TimeSpan Seconds(Option option, string text, double low, double high) =>
        DurationText.Parse(text, defaultUnit: "s") is { } time && time.TotalSeconds >= low && time.TotalSeconds <= high
            ? time
            : throw new BadInputException(
                $"{option.Name}: is {SettingText.Quote(text)}; use {low} to {high} seconds, as in 1.5, 30s or 2m");

    /// <summary>Blocks, so that stopping the program needs no further thread from the pool.</summary>
    private static int Run(string[] command, LockHandle handle, TimeSpan lease, SignalRelay signals)
    {
        var invocation = Invocation.OfCaller(command, TokenVariable, $"{handle.FencingToken}");
        try
        {
            using ProcessTree program = signals.Start(invocation);
            _ = WaitHandle.WaitAny([((IAsyncResult)program.Exited).AsyncWaitHandle, handle.HandleLostToken.WaitHandle]);
            bool wasHeld = handle.IsHeld;

            // Processes that the program left behind would otherwise run on without the lock.
            long start = Stopwatch.GetTimestamp();
            string left = string.Join(", ", program.Stop(
                () => handle.TimeToStop > TimeSpan.Zero && Stopwatch.GetElapsedTime(start) < lease / 10));
            return left.Length > 0
                ? Fail(Lost, $"processes {left} cannot be killed and run on without lock '{handle.Name}'; stop them, "
                    + "and run this tool as their user")
                : wasHeld ? program.Exited.GetAwaiter().GetResult()
                : Fail(Lost, $"lock '{handle.Name}' could not be renewed, so the program was stopped; check the "
                    + "cluster, or raise --lease");
        }
        catch (Win32Exception error)
        {
            return Fail(
                error.NativeErrorCode == Posix.NoSuchFile ? NotFound : CannotRun,
                $"cannot run {command[0]}: {error.Message}");
        }
    }

    private static int Fail(int code, string message)
    {
        Console.Error.WriteLine(message);
        return code;
    }
}
