using CoreEngine.IO.Ring;

namespace CoreEngine.IO.Transport;

/// <summary>One socket of a <see cref="RingConnection"/>, which has two while it moves. Shard's thread only.</summary>
internal sealed class RingSocket(RingConnection owner, TransportState state, UringNetwork network, SocketPort port)
    : IUringSocket
{
    private int _slot = -1;

    /// <summary>The socket and its TLS session. Any thread.</summary>
    internal SocketPort Port => port;

    internal bool IsAttached => _slot >= 0;

    /// <summary>Both directions have moved to another socket.</summary>
    internal bool IsRetired { get; private set; }

    /// <summary>Registers the socket with the ring, without receiving yet.</summary>
    internal bool TryAttach(int group) => network.TryAttach(port.Descriptor, group, this, out _slot);

    /// <inheritdoc cref="UringNetwork.Receive"/>
    internal void Receive() => network.Receive(_slot);

    /// <inheritdoc cref="UringNetwork.StopReceiving"/>
    internal void StopReceiving() => network.StopReceiving(_slot);

    /// <inheritdoc cref="UringNetwork.Send"/>
    internal void Send(nint address, int length) => network.Send(_slot, address, length);

    /// <summary>One direction has moved to another socket. The second call releases this one.</summary>
    internal void Leave()
    {
        if (port.Leave())
        {
            // Nothing is being sent, and the ring has its own reference to the file.
            IsRetired = true;
            Detach();
            state.Release(port);
        }
    }

    /// <summary>Cancels what is in flight; <see cref="Released"/> follows.</summary>
    internal void Detach()
    {
        if (IsAttached)
        {
            network.Detach(_slot);
        }
    }

    /// <inheritdoc/>
    public void Received(int buffer, int length) => owner.Received(buffer, length);

    /// <inheritdoc/>
    public void Starved() => owner.Starved();

    /// <inheritdoc/>
    public void ReceiveEnded(int result) => owner.ReceiveEnded();

    /// <inheritdoc/>
    public void Sent(int result) => owner.Sent(result);

    /// <inheritdoc/>
    public void Released()
    {
        _slot = -1;
        owner.Released(this);
    }
}
