using CoreEngine.IO.Transport;
using CoreEngine.Protocol;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>A copy of a frame. Its header holds replica IDs.</summary>
internal sealed record Frame(FrameHeader Header, byte[] Body)
{
    internal MessageType Type => (MessageType)Header.Type;

    internal Frame To(uint replica) => this with { Header = Header with { To = replica } };
}
