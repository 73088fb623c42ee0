using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>An announcement of the events of a document that every member has on disk.</summary>
/// <param name="Number">Counts the document's cuts; 0 if there is none yet.</param>
/// <param name="Index">The log index of the command that made it.</param>
/// <param name="Epoch">The configuration whose members it counts.</param>
/// <param name="Vector">The stable sequences by actor.</param>
/// <param name="Closed">The part of them that is closed: see <see cref="OpenCuts"/>.</param>
internal sealed record StableCut(ulong Number, ulong Index, ulong Epoch, ulong[] Vector, ulong[] Closed)
{
    internal static readonly StableCut None = new(0, 0, 0, [], []);

    internal void Write(ByteBuffer target)
    {
        target.Varint(Number);
        target.Varint(Index);
        target.Varint(Epoch);
        Vectors.Write(target, Vector);
        Vectors.Write(target, Closed);
    }

    internal static StableCut Read(ref ControlReader reader, int actorsMax) => new(
        reader.Next(),
        reader.Next(),
        reader.Next(),
        reader.NextVector(actorsMax),
        reader.NextVector(actorsMax));
}
