using System.Text.Json.Serialization;
using CoreEngine.Lifecycle;

namespace CoreEngine.Backup;

internal enum StoredAction
{
    /// <summary>The reply is a <see cref="StoredList"/>.</summary>
    List,

    /// <summary>The reply is whole chunks of a group's snapshot file, from an offset. Offset 0 has the manifest.
    /// </summary>
    ReadSnapshot,

    /// <summary>The reply is whole records of a group's log, from an index.</summary>
    ReadLog,

    /// <summary>Opens a numbered document for one backup, and replies once it replicates.</summary>
    Hold,

    Release,
}

/// <summary>What a backup asks of a replica, which may be its own.</summary>
/// <param name="Group">The copy to read. The request fails if that has changed.</param>
/// <param name="Position">The offset or index to read, or the ticket of a hold.</param>
internal sealed record StoredRequest(
    StoredAction Action, UnopenedCopy? Group = null, ulong Position = 0, uint Document = 0);

/// <summary>A replica's unopened groups, and its numbered documents.</summary>
/// <param name="OnlyCopies">The closed documents whose last changes no other replica has confirmed.</param>
internal sealed record StoredList(
    UnopenedCopy[] Groups, uint[] OpenDocuments, uint[] ClosedDocuments, uint[] OnlyCopies);

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(StoredRequest))]
[JsonSerializable(typeof(StoredList))]
internal sealed partial class StoredJson : JsonSerializerContext;
