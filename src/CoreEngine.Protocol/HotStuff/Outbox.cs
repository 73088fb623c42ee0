using System;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Sends messages by member index, never to this replica itself.</summary>
internal sealed class Outbox(Committee committee, IHotStuffHost host)
{
    private readonly ByteList _buffer = new();

    /// <summary>Returns an empty buffer that is valid until the next call.</summary>
    internal ByteList Begin() => _buffer.Clear();

    internal void Send(int member, MessageType type, ReadOnlySpan<byte> body)
    {
        if (member != committee.Self)
        {
            host.Send(committee.Ring[member].Replica, type, body);
        }
    }

    /// <param name="except">A bitmap of members to skip.</param>
    internal void Broadcast(MessageType type, ReadOnlySpan<byte> body, ulong except = 0)
    {
        for (int member = 0; member < committee.Count; member++)
        {
            if (((except >> member) & 1) == 0)
            {
                Send(member, type, body);
            }
        }
    }
}
