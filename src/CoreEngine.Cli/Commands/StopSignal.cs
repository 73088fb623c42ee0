using System;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Commands;

/// <summary>
/// Turns SIGINT and SIGTERM into a token: the first signal asks for a graceful end, a second one ends at once.
/// </summary>
/// <remarks>SIGHUP asks for a graceful end too, but never ends at once: a closing terminal sends it twice.</remarks>
[SuppressMessage("Usage", "CA2213", Justification = "A late signal may still cancel the source on another thread.")]
internal sealed class StopSignal : IDisposable
{
    private const int GraceSeconds = 3;

    private readonly CancellationTokenSource _source = new();
    private readonly PosixSignalRegistration _interrupt;
    private readonly PosixSignalRegistration _terminate;
    private readonly PosixSignalRegistration _hangup;

    internal StopSignal()
    {
        _interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, OnSignal);
        _terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal);
        _hangup = PosixSignalRegistration.Create(PosixSignal.SIGHUP, OnHangup);
    }

    internal CancellationToken Token => _source.Token;

    /// <summary>For a client, whose server or pipe may be stuck: the process ends shortly after the first signal.
    /// </summary>
    internal bool HasDeadline { get; init; }

    /// <summary>For a server, which SIGHUP must not stop: what to do instead.</summary>
    internal Action? Hangup { get; set; }

    /// <summary>Stops as a signal would.</summary>
    internal void Stop() => _source.Cancel();

    public void Dispose()
    {
        _interrupt.Dispose();
        _terminate.Dispose();
        _hangup.Dispose();
    }

    private void OnHangup(PosixSignalContext context)
    {
        if (Hangup is { } instead)
        {
            instead();
        }
        else
        {
            OnSignal(context);
        }

        context.Cancel = true;
    }

    private void OnSignal(PosixSignalContext context)
    {
        // Not cancelled the second time: the runtime's default then ends the process.
        context.Cancel = !_source.IsCancellationRequested;
        if (context.Cancel)
        {
            ThreadPool.UnsafeQueueUserWorkItem(static source => source.Cancel(), _source, preferLocal: false);
            _ = HasDeadline ? ExitLaterAsync() : null;
        }
    }

    private static async Task ExitLaterAsync()
    {
        await Task.Delay(TimeSpan.FromSeconds(GraceSeconds));

        // Standard error may be the pipe that is stuck.
        const string Message = "interrupted while waiting for a server or a pipe that does not respond";
        await Task.Run(static () => Console.Error.WriteLine(Message)).WaitAsync(TimeSpan.FromMilliseconds(500))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Environment.Exit(ExitCode.Fault);
    }
}
