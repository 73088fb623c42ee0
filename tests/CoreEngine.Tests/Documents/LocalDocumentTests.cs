// Goal: a document without an engine holds every kind of object, and refuses bad bytes without changing.
// Method: the public API of LocalDocument alone.
using System;
using System.Buffers;
using System.IO;
using System.Linq;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Custom;
using Xunit;

namespace CoreEngine.Tests.Documents;

public sealed class LocalDocumentTests
{
    internal static readonly IObjectType Seats = new SeatsType();

    private readonly LocalDocument _a = new("shop", [Seats]);
    private readonly LocalDocument _b = new("shop", [Seats]);

    [Fact]
    public void Every_kind_survives_saving_and_loading()
    {
        var (folder, file) = (ItemId.New(), ItemId.New());
        DocumentMap map = _a.Map("map");
        Commit(_a, new DocumentChange()
            .Add(_a.Counter("counter"), 3).Add(_a.BoundedCounter("stock"), 4).Add(_a.Set("set"), "x")
            .Add(_a.GrowingSet("grown"), "y").Set(_a.Register("register"), "r").Set(_a.Fields("fields"), "f", "v")
            .Set(_a.Flag("flag"), true).Do(_a.Object(Seats, "seats"), 0, "1A"u8)
            .Insert(map.List("list"), file, ItemPosition.Last(), "item")
            .Insert(map.Tree("tree"), folder, ItemPosition.Last(), "folder")
            .Insert(map.Tree("tree"), file, ItemPosition.First(folder), "file"));
        LocalTextEditor editor = _a.Edit(map.Text("text"));
        editor.Text.Insert(0, "hello");
        Assert.True(editor.Flush().IsApplied);

        var loaded = LocalDocument.Load(_a.Save(), [Seats]);
        DocumentView view = loaded.View;
        Assert.Equal(("shop", 2, 9), (loaded.Name, loaded.PendingChanges, loaded.Keys().Count));
        Assert.Equal((3, 4), (view.Read(_a.Counter("counter")), view.Read(_a.BoundedCounter("stock"))));
        Assert.Equal(["x", "y"], [.. view.Read(_a.Set("set")), .. view.Read(_a.GrowingSet("grown"))]);
        Assert.Equal(("r", "v"), (view.Read(_a.Register("register")), view.Read(_a.Fields("fields"), "f")));
        Assert.True(view.Read(_a.Flag("flag")));
        Assert.Equal("1A"u8, view.Read(_a.Object(Seats, "seats")));
        Assert.Equal(["list", "text", "tree"], view.Keys(map));
        Assert.Equal("item", Assert.Single(view.Read(map.List("list"))).Text);
        Assert.Equal(file, Assert.Single(view.Children(map.Tree("tree"), folder)).Id);
        Assert.Equal("hello", view.Read(map.Text("text")));
    }

    [Fact]
    public void Saving_includes_the_unflushed_edits_of_every_editor()
    {
        SharedText kept = _a.Edit(_a.Text("kept")).Text;
        kept.Insert(0, "hello");
        _a.Edit(_a.Text("dropped")).Text.Insert(0, "world");
        GC.Collect();
        Assert.Equal(("hello", "world"), (Saved("kept"), Saved("dropped")));
        kept.Delete(0, 1);
        Assert.Equal("ello", Saved("kept"));

        string? Saved(string name) => LocalDocument.Load(_a.Save()).View.Read(_a.Text(name));
    }

    [Fact]
    public void Saving_never_omits_edits_without_telling_the_caller()
    {
        for (int size = 100_000; size >= 1000; size /= 10)
        {
            while (_a.Commit(new DocumentChange().Set(_a.Register("filler"), new byte[size])).IsApplied)
            {
            }
        }

        LocalTextEditor editor = _a.Edit(_a.Text("text"));
        editor.Text.Insert(0, new string('x', 2000));
        Assert.Throws<InvalidOperationException>(_a.Save);
        Assert.Equal(RefusalCode.TooManyPendingChanges, editor.Flush().Refusal.Code);
        Assert.NotEmpty(_a.Save());
        _a.DiscardPending();
        Assert.Equal(2000, LocalDocument.Load(_a.Save()).View.Read(_a.Text("text"))?.Length);
    }

    [Fact]
    public void Copies_of_one_saved_document_count_separately()
    {
        Commit(_a, new DocumentChange().Add(_a.Counter("n"), 1));
        byte[] saved = _a.Save();
        LocalDocument[] copies = [_a, LocalDocument.Load(saved), LocalDocument.Load(saved)];
        Array.ForEach(copies, copy => Commit(copy, new DocumentChange().Add(copy.Counter("n"), 10)));
        Array.ForEach([.. copies, .. copies], copy => Assert.True(_b.Import(copy.Save()).IsApplied));
        Assert.Equal(31, _b.View.Read(_b.Counter("n")));
        Assert.Equal(0, _b.Import(saved).Result);
    }

    [Fact]
    public void Editors_of_two_clients_get_each_others_edits_as_patches()
    {
        (LocalTextEditor a, LocalTextEditor b) = (_a.Edit(_a.Text("t")), _b.Edit(_b.Text("t")));
        a.Text.Insert(0, "ac");
        _ = a.Flush();
        Exchange();
        Assert.Equal([new TextPatch(0, 0, "ac")], b.Pull());
        b.Text.Insert(1, "b");
        _ = b.Flush();
        a.Text.Insert(2, "d");
        Exchange();
        Assert.Equal([new TextPatch(1, 0, "b")], a.Pull());
        Assert.Equal("abcd", a.Text.ToString());
        _ = a.Flush();
        Commit(_a, new DocumentChange().Reset(_a.Text("t")));
        Assert.Equal([new TextPatch(0, 4, "")], a.Pull());
    }

    [Fact]
    public void Refused_changes_leave_nothing_behind()
    {
        Commit(_a, new DocumentChange().Add(_a.BoundedCounter("stock"), 5));
        byte[] before = _a.Save();
        (RefusalCode Code, Func<DocumentChange, DocumentChange> Add)[] cases =
        [
            (RefusalCode.TooFewRights, change => change.Add(_a.BoundedCounter("stock"), -1)),
            (RefusalCode.NeedsOrder, change => change.Reset(_a.BoundedCounter("stock"))),
            (RefusalCode.NeedsOrder, change => change.Do(_a.Object(Seats, "seats"), 1)),
            (RefusalCode.OperationUnknown, change => change.Add(_a.Counter("up", DocumentCounterKind.OnlyUp), -1)),
            (RefusalCode.ItemNotFound, change => change.Move(_a.List("list"), ItemId.New(), ItemPosition.First())),
            (RefusalCode.ChangeTooLarge, change => change.Set(_a.Register("r"), new byte[200 * 1024])),
        ];
        Assert.All(cases, one =>
            Assert.Equal(one.Code, _a.Commit(one.Add(new DocumentChange().Add(_a.Set("s"), "x"))).Refusal.Code));
        Assert.Equal(before, _a.Save());
        Assert.Equal(["stock"], _a.Keys());
        _a.DiscardPending();
        Assert.Empty(_a.Keys());
    }

    [Fact]
    public void Bad_bytes_and_misuse_are_explained()
    {
        Commit(_a, new DocumentChange().Add(_a.Set("s"), "x"));
        Assert.Equal(RefusalCode.DeltaForeign, new LocalDocument("other").Import(_a.Save()).Refusal.Code);
        Assert.Equal(RefusalCode.DeltaInvalid, _b.Import(_a.Version()).Refusal.Code);
        Assert.Equal(RefusalCode.DeltaInvalid, _b.Import([]).Refusal.Code);
        Assert.Empty(_b.Keys());
        _ = Assert.Throws<InvalidDataException>(() => LocalDocument.Load(_a.Save().AsSpan(1)));
        _ = Assert.Throws<InvalidDataException>(() => _a.Export(new LocalDocument("other").Version()));
        _ = Assert.Throws<ArgumentException>(
            () => new LocalDocument("shop").Commit(new DocumentChange().Do(_a.Object(Seats, "seats"), 0)));
        Assert.Contains(
            "LocalDocument.Commit",
            Assert.Throws<ArgumentException>(() => { _ = _a.Set("s").AddAsync("y").AsTask(); }).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public void Pending_changes_are_bounded()
    {
        DocumentChange change = new DocumentChange().Set(_a.Register("r"), new byte[190 * 1024]);
        int applied = Enumerable.Range(0, 140).Count(_ => _a.Commit(change).IsApplied);
        Assert.Equal((129, RefusalCode.TooManyPendingChanges), (applied, _a.Commit(change).Refusal.Code));
    }

    internal static void Commit(LocalDocument document, DocumentChange change) =>
        Assert.Equal(default, document.Commit(change).Refusal);

    private void Exchange() =>
        Assert.True(_a.Import(_b.Export(_a.Version())).IsApplied && _b.Import(_a.Export(_b.Version())).IsApplied);

    /// <summary>Books a seat unless it is taken. Operation 1 needs an order.</summary>
    private sealed class SeatsType : IObjectType
    {
        public byte Kind => 70;

        public OperationOrder OrderOf(byte operation) => (OperationOrder)operation;

        public bool TryExecute(byte operation, ReadOnlySpan<byte> argument, in ObjectPen pen, out long result)
        {
            result = pen.Find(argument).Count;
            pen.Add(argument, Encoding.UTF8.GetBytes("booked"));
            return result == 0;
        }

        public void Read(ObjectEntries entries, IBufferWriter<byte> value)
        {
            foreach (ObjectEntry entry in entries)
            {
                value.Write(entry.Element);
            }
        }
    }
}
