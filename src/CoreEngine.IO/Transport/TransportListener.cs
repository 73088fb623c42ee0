using System;

namespace CoreEngine.IO.Transport;

/// <summary>The listening socket shared by the transports of all shards. It outlives them.</summary>
internal sealed class TransportListener : IDisposable
{
    private readonly TransportState _state;
    private bool _disposed;

    /// <summary>Binds the address; <see cref="Acceptor.Start"/> begins to accept.</summary>
    /// <param name="options">The first shard's options.</param>
    /// <exception cref="InvalidOperationException">The address cannot be bound, for example a port in use.</exception>
    internal TransportListener(TransportOptions options)
    {
        options.Validate();
        _state = new TransportState(options);
        Acceptor = new Acceptor(_state);
    }

    internal Acceptor Acceptor { get; }

    /// <summary>Stops listening and joins the threads, up to the close timeout.</summary>
    public void Dispose()
    {
        if (_disposed)
        {
            return;
        }

        _disposed = true;
        int left = _state.Stop(_state.Options.CloseTimeout, Acceptor);
        if (left == 0)
        {
            _state.Dispose();
        }
        else
        {
            _state.Log(
                LogEvent.ShutdownIncomplete,
                $"{left} listener threads did not end within {_state.Options.CloseTimeout}");
        }
    }
}
