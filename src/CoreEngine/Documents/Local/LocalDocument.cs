using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>A document in memory, which needs no engine, disk or network. It exchanges deltas with replicas and with
/// other local documents over a connection of your choice.</summary>
/// <remarks>It is not thread-safe. Change its objects with <see cref="Commit"/> and read them through
/// <see cref="View"/>; their asynchronous methods need a <see cref="Document"/>. Every instance writes under a new
/// random ID, so saved bytes can be copied and loaded any number of times.</remarks>
public sealed class LocalDocument
{
    private readonly ClientState _client;
    private readonly IObjectType[] _types;
    private readonly ByteBuffer _results = new(64);

    /// <summary>Creates an empty document.</summary>
    /// <param name="name">The name that the document has at the replicas.</param>
    /// <param name="types">The document's custom types.</param>
    /// <exception cref="ArgumentException">The name is empty or above 1,024 bytes, or a type's kind is invalid or
    /// repeated.</exception>
    public LocalDocument(string name, IEnumerable<IObjectType>? types = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            StrictUtf8.GetBytes(name).Length, CrdtLimits.NameBytesMax, nameof(name));
        _client = new ClientState(name, NewWriter());
        _types = [.. types ?? []];
        if (!_types.All(type => type is not null && _client.State.Types.TryAdd(type)))
        {
            throw new ArgumentException("Each custom type needs its own Kind, from 64 to 255.", nameof(types));
        }
    }

    /// <summary>The document's name.</summary>
    public string Name => _client.Subject.Name;

    /// <summary>The number of changes, of this or other clients, that no delta from a replica has confirmed.</summary>
    public int PendingChanges => _client.PendingCount;

    /// <summary>The reason for each pending change that a replica could not apply, oldest first. Such a change has no
    /// effect, and is kept and saved until <see cref="RetryRefused"/> or <see cref="DiscardRefused"/>.</summary>
    public IReadOnlyList<Refusal> RefusedChanges => _client.Refused.ConvertAll(static one => new Refusal(one.Code));

    /// <summary>What this document had confirmed before each import with <see cref="LocalResult.HistoryChanged"/> that
    /// removed some of it, oldest first. Pass one to <see cref="Load"/> to read it. They are kept and saved until
    /// <see cref="DiscardReplaced"/>.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> ReplacedContents =>
        _client.Replaced.ConvertAll(static bytes => (ReadOnlyMemory<byte>)bytes);

    /// <summary>The clock that timestamps changes. The default is the system clock.</summary>
    public TimeProvider Clock { get; set; } = Ambient.Time;

    /// <summary>Reads the document, including its pending changes.</summary>
    public DocumentView View => new(_client.State, null);

    internal ClientState Client => _client;

    /// <summary>The editors that have edits to flush. The others are not kept alive.</summary>
    internal List<LocalTextEditor> Unflushed { get; } = [];

    private long WallNs => Clock.GetUtcNow().ToUnixTimeMilliseconds() * 1_000_000;

    private DocumentMap Top { get; } = new(null, []);

    /// <summary>Restores a document from the bytes of <see cref="Save"/>, or from any delta that was exported for an
    /// empty version.</summary>
    /// <param name="saved">The bytes.</param>
    /// <param name="types">The document's custom types.</param>
    /// <exception cref="InvalidDataException">The bytes are truncated, corrupt or only part of a document.</exception>
    public static LocalDocument Load(ReadOnlySpan<byte> saved, IEnumerable<IObjectType>? types = null)
    {
        Refusal refusal = ClientDelta.Parse(saved, atReplica: false, out ClientDelta? delta, isSaved: true);
        LocalDocument? document = delta is null ? null : new LocalDocument(delta.Subject.Name, types);
        refusal = document?._client.Import(delta!, out _) ?? refusal;
        document?._client.Refused.AddRange(delta!.Refused);
        document?._client.Replaced.AddRange(delta!.Replaced);
        return refusal.Code == RefusalCode.None
            ? document!
            : throw new InvalidDataException($"The bytes are not a whole saved document ({refusal}).");
    }

    /// <inheritdoc cref="Document.Counter"/>
    public DocumentCounter Counter(string name, DocumentCounterKind kind = DocumentCounterKind.UpAndDown) =>
        Top.Counter(name, kind);

    /// <summary>Gets the bounded counter with this name. A client can add to it, but holds no rights to take from it.
    /// </summary>
    public DocumentBoundedCounter BoundedCounter(string name) =>
        new(null, DocumentMap.PathOf(Top.Handle.Path, ObjectKind.BoundedCounter, name));

    /// <inheritdoc cref="Document.Set"/>
    public DocumentSet Set(string name, DocumentSetKind kind = DocumentSetKind.AdditionWins) => Top.Set(name, kind);

    /// <inheritdoc cref="Document.GrowingSet"/>
    public DocumentGrowingSet GrowingSet(string name) => Top.GrowingSet(name);

    /// <inheritdoc cref="Document.Register"/>
    public DocumentRegister Register(string name, DocumentRegisterKind kind = DocumentRegisterKind.Latest) =>
        Top.Register(name, kind);

    /// <inheritdoc cref="Document.Fields"/>
    public DocumentFields Fields(string name) => Top.Fields(name);

    /// <inheritdoc cref="Document.Flag"/>
    public DocumentFlag Flag(string name, DocumentFlagKind kind = DocumentFlagKind.OnWins) => Top.Flag(name, kind);

    /// <inheritdoc cref="Document.Map"/>
    public DocumentMap Map(string name, DocumentMapKind kind = DocumentMapKind.KeepsChange) => Top.Map(name, kind);

    /// <inheritdoc cref="Document.List"/>
    public DocumentList List(string name) => Top.List(name);

    /// <inheritdoc cref="Document.Tree"/>
    public DocumentTree Tree(string name) => Top.Tree(name);

    /// <inheritdoc cref="Document.Text"/>
    public DocumentText Text(string name) => Top.Text(name);

    /// <summary>Opens an editor with its own copy of a text.</summary>
    /// <exception cref="ArgumentException">The text belongs to a <see cref="Document"/>.</exception>
    public LocalTextEditor Edit(DocumentText text) => text.Handle.Owner is null
        ? new(this, text.Handle.PathIn(null), NewWriter())
        : throw ObjectHandle.NotLocal();

    /// <summary>Gets the object with this name of one of the document's custom types.</summary>
    public DocumentObject Object(IObjectType type, string name) => Top.Object(type, name);

    /// <summary>The names of all top-level objects that hold data, sorted by their UTF-8 bytes.</summary>
    public IReadOnlyList<string> Keys() =>
        DocumentView.KeysIn(_client.State.Store, 0).ConvertAll(Encoding.UTF8.GetString);

    /// <summary>Applies a change atomically: all of its operations or none. It is pending until a replica confirms it.
    /// </summary>
    /// <returns>A refusal as at a replica, ChangeTooLarge above 192 KiB, or TooManyPendingChanges. A reset or the
    /// removal of a key may be larger, and then becomes several pending changes.</returns>
    /// <exception cref="ArgumentException">The change uses objects of a <see cref="Document"/>, or a custom type that
    /// this document lacks.</exception>
    public LocalResult Commit(DocumentChange change)
    {
        ArgumentNullException.ThrowIfNull(change);
        if (change.Owner is not null)
        {
            throw ObjectHandle.NotLocal();
        }

        if (change.Types.Count > 0 && HasOrderedOperation(change.Operations))
        {
            return new LocalResult(new Refusal(RefusalCode.NeedsOrder));
        }

        _results.Clear();
        OperationRefusal refusal = _client.Commit(change.Operations, WallNs, _results);
        return refusal == OperationRefusal.None
            ? new LocalResult(default, ChangeResults.Summarize(change.Operations, _results.Written).First)
            : new LocalResult(new Refusal(DocumentCall.CodeOf(refusal)));
    }

    /// <summary>Describes what this document has. Pass it to <see cref="Document.ExportAsync"/> or to another client's
    /// <see cref="Export"/> to get what it lacks.</summary>
    public byte[] Version() => _client.Version.ToBytes();

    /// <summary>Returns a delta with the pending changes, for <see cref="Document.ImportAsync"/>.</summary>
    public byte[] ExportPending() => _client.Export(new ClientVersion { Vector = _client.State.Vector });

    /// <summary>Returns a delta with everything that another client lacks.</summary>
    /// <param name="version">The other client's <see cref="Version"/>; empty for the whole document.</param>
    /// <exception cref="InvalidDataException">The version is corrupt or belongs to another document.</exception>
    public byte[] Export(ReadOnlySpan<byte> version)
    {
        var since = ClientVersion.Parse(version);
        return since?.BelongsTo(_client.Subject) == true ? _client.Export(since) : throw new InvalidDataException(
            new Refusal(since is null ? RefusalCode.DeltaInvalid : RefusalCode.DeltaForeign).ToString());
    }

    /// <summary>Flushes all editors, and returns the whole document with its pending and refused changes and its
    /// <see cref="ReplacedContents"/>, for <see cref="Load"/>.</summary>
    /// <exception cref="InvalidOperationException">An editor's edits exceed the limit of pending changes, and its
    /// <see cref="LocalTextEditor.Flush"/> has not reported that.</exception>
    public byte[] Save()
    {
        Array.ForEach([.. Unflushed], static editor => editor.FlushToSave());
        return _client.Export(new ClientVersion(), isSaved: true);
    }

    /// <summary>Merges a delta from a replica or another client, entirely or not at all. Repeating it is harmless.
    /// </summary>
    /// <returns>DeltaInvalid, DeltaForeign, DeltaTooLarge, DeltaOutOfOrder, AnotherHistory or TooManyPendingChanges
    /// if it is refused.</returns>
    public LocalResult Import(ReadOnlySpan<byte> delta)
    {
        (bool isNew, int refused) = (false, _client.Refused.Count);
        Refusal refusal = ClientDelta.Parse(delta, atReplica: false, out ClientDelta? parsed);
        refusal = parsed is null ? refusal : _client.Import(parsed, out isNew);
        int? affected = isNew ? _client.AffectedChanges : null;
        return new(refusal, isNew ? 1 : 0)
        {
            HistoryChanged = affected is not null,
            AffectedChanges = affected ?? 0,
            RefusedChanges = _client.Refused.Count - refused,
        };
    }

    /// <summary>Makes one of <see cref="RefusedChanges"/> pending again. If that is refused, it stays there. It
    /// goes before the pending changes that were made after it, and applies once if several clients retry it.</summary>
    /// <param name="index">Its position in the list.</param>
    /// <param name="skipOrdered">Leaves out its additions to counters and operations of custom types.</param>
    /// <exception cref="ArgumentOutOfRangeException">There is no such change.</exception>
    public LocalResult RetryRefused(int index, bool skipOrdered = false) =>
        _client.Retry(index, skipOrdered, WallNs) is not OperationRefusal.None and var refusal
            ? new LocalResult(new Refusal(DocumentCall.CodeOf(refusal)))
            : LocalResult.Applied;

    /// <summary>Forgets the change at an index of <see cref="RefusedChanges"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">There is no such change.</exception>
    public void DiscardRefused(int index) => _client.Refused.RemoveAt(index);

    /// <summary>Forgets all <see cref="ReplacedContents"/>.</summary>
    public void DiscardReplaced() => _client.Replaced.Clear();

    /// <summary>Undoes all pending changes. Those that a replica or another client has imported can come back.
    /// </summary>
    public void DiscardPending() => _client.Discard(NewWriter());

    private static ulong NewWriter() =>
        ulong.Max(1, Ambient.NextRandom());

    private bool HasOrderedOperation(ReadOnlySpan<byte> operations)
    {
        var reader = new ByteReader(operations);
        bool isOrdered = false;
        while (Operation.TryRead(ref reader, out Operation operation))
        {
            if (operation.Code >= OperationCode.Custom)
            {
                byte kind = (byte)ObjectPath.KindOf(operation.Path);
                IObjectType type = Array.Find(_types, known => known.Kind == kind) ?? throw new ArgumentException(
                    $"The document was created without custom type {kind}. Pass it to the constructor or to Load.");
                isOrdered |= type.OrderOf(operation.Code - OperationCode.Custom) != OperationOrder.Commuting;
            }
        }

        return isOrdered;
    }
}
