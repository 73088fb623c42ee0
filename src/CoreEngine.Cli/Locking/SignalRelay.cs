using System;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Runtime.InteropServices;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Locking;

/// <summary>Passes signals on to a program. Before it has started, a signal cancels the wait for the lock.</summary>
[SuppressMessage("Usage", "CA2213", Justification = "A late signal may still cancel the source on another thread.")]
internal sealed class SignalRelay : IDisposable
{
    private const int WindowChanged = 28;

    /// <summary>SIGHUP, SIGINT, SIGQUIT, SIGUSR1, SIGUSR2, SIGTERM and SIGWINCH.</summary>
    private static readonly int[] Relayed = [1, 2, 3, 10, 12, 15, WindowChanged];

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _cancelled = new();
    private readonly TaskCompletionSource _stopping = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly PosixSignalRegistration[] _registrations;
    private readonly PosixSignalRegistration _suspension;
    private volatile ProcessTree? _program;

    [SuppressMessage("Interoperability", "CA1416", Justification = "The command runs only on Linux.")]
    internal SignalRelay()
    {
        _registrations =
        [
            .. Relayed.Select(signal => PosixSignalRegistration.Create((PosixSignal)signal, got => Relay(got, signal))),
        ];

        // Ctrl+Z would stop the renewals and leave the program running.
        _suspension = PosixSignalRegistration.Create(PosixSignal.SIGTSTP, got => got.Cancel = _program is not null);
    }

    internal CancellationToken Cancelled => _cancelled.Token;

    /// <summary>The signal that cancelled the wait.</summary>
    internal int Signal { get; private set; }

    public void Dispose()
    {
        Array.ForEach(_registrations, static registration => registration.Dispose());
        _suspension.Dispose();
    }

    /// <exception cref="OperationCanceledException">A signal came first.</exception>
    internal ProcessTree Start(Invocation program)
    {
        lock (_gate)
        {
            Cancelled.ThrowIfCancellationRequested();
            return _program = new ProcessTree(program);
        }
    }

    /// <summary>Waits for a task, but only briefly once a signal has come: its server may never answer.</summary>
    internal async Task LimitAsync(Task task)
    {
        _ = await Task.WhenAny(task, _stopping.Task);
        await task.WaitAsync(TimeSpan.FromSeconds(3)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await (task.IsCompleted ? task : Task.CompletedTask);
    }

    private void Relay(PosixSignalContext context, int signal)
    {
        context.Cancel = true;
        _ = signal != WindowChanged && _stopping.TrySetResult();
        lock (_gate)
        {
            if (_program is not null)
            {
                _program.Signal(signal);
            }
            else if (signal != WindowChanged)
            {
                Signal = signal;
                _ = _cancelled.CancelAsync();
            }
        }
    }
}
