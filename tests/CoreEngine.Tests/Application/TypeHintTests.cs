// Goal: a reply or a store's value, which records no shape, is not misread after its type has changed.
// Method: one release's type writes it, and another's reads it. Other readers must still get the plain JSON.
using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using CoreEngine.Typed.Codecs;
using Xunit;

namespace CoreEngine.Tests.Application;

public sealed partial class TypeHintTests
{
    internal enum Colour
    {
        Red,
    }

    [Theory]
    [InlineData("paid")]
    [InlineData("YQ==")]
    [InlineData("++++")]
    [InlineData("ab cd")]
    [InlineData("abcd\n")]
    public void Text_is_not_read_as_bytes(string text)
    {
        AssertRefused("Data", Note.Serializer, new(text), Blob.Serializer);
        AssertRefused("Base64", Old.Methods.Text.Result, text, Next.Methods.Text.Result);

        Assert.Equal(text, Copy(Note.Serializer, new(text), Note.Serializer).Data);
        Assert.Equal(text, JsonSerializer.Deserialize<Note>(Write(Note.Serializer, new(text)))!.Data);
    }

    [Theory]
    [InlineData("2030-01-31T12:00:00+00:00")]
    [InlineData("2030-01-31T12:00:10.12-05:00")]
    [InlineData("2030-01-31T12:00:00.1234567+05:30")]
    public void An_offset_is_not_dropped(string text)
    {
        DateTimeOffset time = JsonSerializer.Deserialize<DateTimeOffset>($"\"{text}\"");

        AssertRefused("offset", Serializers.For<DateTimeOffset>(), time, Serializers.For<DateTime>());
        AssertRefused("offset", Serializers.For<string>(), text, Serializers.For<DateTime>());
        AssertRefused("offset", Old.Methods.Time.Result, time, Next.Methods.Time.Result);
        AssertRefused("Days", Diary.Serializer, new(new() { [time] = 1 }), LocalDiary.Serializer);

        Assert.True(time.EqualsExact(Copy(Old.Methods.Time.Result, time, Old.Methods.Time.Result)));
        Diary diary = Copy(Diary.Serializer, new(new() { [time] = 1 }), Diary.Serializer);
        Assert.True(time.EqualsExact(diary.Days.Keys.Single()));
        Assert.Equal(text, JsonSerializer.Deserialize<string>(Write(Old.Methods.Time.Result, time)));
    }

    [Fact]
    public void A_tuple_element_keeps_its_position()
    {
        AssertRefused("Width", Old.Methods.Size.Result, (1, 2), Next.Methods.Size.Result);
        AssertRefused("Width", Box.Serializer, new((1, 2)), TurnedBox.Serializer);

        Assert.Equal((1, 2), Copy(Box.Serializer, new((1, 2)), Box.Serializer).Size);
        Assert.Equal((1, 2), Copy(Old.Methods.Size.Result, (1, 2), Next.Methods.Extent.Result));
    }

    [Fact]
    public void A_subclass_is_not_read_as_its_base_class()
    {
        AssertRefused("Dog", Old.Methods.Pet.Result, new("Rex"), Next.Methods.Pet.Result);
        AssertRefused("Dog", Kennel.Serializer, new(new("Rex")), Zoo.Serializer);

        Assert.Equal(new Dog("Rex"), Copy(Kennel.Serializer, new(new("Rex")), Kennel.Serializer).Pet);
        Assert.Equal(new Dog("Rex"), Copy(Zoo.Serializer, new(new Dog("Rex")), Zoo.Serializer).Pet);
    }

    [Fact]
    public void A_subclass_is_known_after_a_rename_or_with_the_name_of_its_base()
    {
        foreach (string name in (string[])["Hound", "Animal"])
        {
            byte[] json = Encoding.UTF8.GetBytes($$"""{"Name":"Rex","$as":"{{name}}"}""");
            _ = Assert.Throws<JsonException>(() => Next.Methods.Pet.Result.Deserialize(json));
        }
    }

    [Fact]
    public void A_renamed_member_of_a_reply_does_not_become_zero()
    {
        ISerializer<Dog> pets = Old.Methods.Pet.Result;

        AssertRefused("Item", Old.Methods.Size.Result, (1, 2), Next.Methods.Pet.Result);
        _ = Assert.Throws<JsonException>(() => pets.Deserialize("""{"Title":"Rex"}"""u8));
        Assert.Equal(new("Rex"), pets.Deserialize("""{"Name":"Rex","Age":3}"""u8));
    }

    [Fact]
    public void Extension_data_passes_a_hint_on() =>
        AssertRefused("Data", Relay.Serializer, Copy(Note.Serializer, new("paid"), Relay.Serializer), Blob.Serializer);

    [Fact]
    public void A_client_can_send_a_result_back()
    {
        string pet = Write(Old.Methods.Pet.Result, new("Rex")), bytes = """ "\u0059Q==" """;

        var call = Old.Methods.Adopt.BareArguments.Deserialize(
            Encoding.UTF8.GetBytes($$"""{"Dog":{{pet}},"Photo":{{bytes}}}"""));

        Assert.Equal(new("Rex"), call.Dog);
        Assert.Equal("a"u8, call.Photo);
    }

    [Fact]
    public void JSON_without_hints_is_read_as_before()
    {
        Assert.Equal([0xFB, 0xEF, 0xBE], Blob.Serializer.Deserialize("""{"Data":"+\u002B++"}"""u8).Data);
        Assert.Equal([0xFC], Blob.Serializer.Deserialize("""{"Data":"\/A\r\n\u003d\u003d"}"""u8).Data);
        Assert.Equal(12, Serializers.For<DateTime>().Deserialize("\"2030-01-31T12:00:00+02:00\""u8).Hour);
        Assert.Equal(12, Serializers.For<DateTime>().Deserialize("\"2030-01-31T12:00:00\\u002B02:00\""u8).Hour);
        Assert.Equal((1, 2), Box.Serializer.Deserialize("""{"Size":{"Item1":1,"Item2":2}}"""u8).Size);
        Assert.Equal(new("Rex"), Kennel.Serializer.Deserialize("""{"Pet":{"Name":"Rex"}}"""u8).Pet);
    }

    [Fact]
    public void A_stored_set_gets_no_comparer_that_other_code_suggests()
    {
        Assert.DoesNotContain("A", Copy(Tags.Serializer, new(["a"]), LooseTags.Serializer).Items);
        Assert.Contains("A", Copy(LooseTags.Serializer, LooseTags.Of("a"), LooseTags.Serializer).Items);
    }

    [Fact]
    public void An_enum_is_not_stored_as_a_number() => Assert.Contains(
        "an enum", Assert.Throws<NotSupportedException>(Serializers.For<Colour>).Message, StringComparison.Ordinal);

    [Fact]
    public void Bytes_that_earlier_releases_compare_or_read_strictly_get_no_hint()
    {
        var (command, signed) = (new ArrayBufferWriter<byte>(), new ArrayBufferWriter<byte>());
        Note.Serializer.Serialize(new("paid"), command);
        ((CodecFormat<Dog>)Old.Methods.Pet.Result).WriteReply(new("Fido"), signed, sorts: true, names: true);

        Assert.Equal("""{"Data":"paid"}"""u8, command.WrittenSpan);
        Assert.Equal("""{"Name":"Fido"}"""u8, signed.WrittenSpan);
        Assert.Equal("""{"Size":{"Item1":1,"Item2":2}}""", Write(KeptBox.Serializer, new((1, 2))));
    }

    [Fact]
    public void Replicas_do_not_compare_replies_whose_hints_differ()
    {
        Assert.NotEqual(FormatOf(Old.Methods.Size.Result), FormatOf(Next.Methods.Extent.Result));
        Assert.Equal(FormatOf(Old.Methods.Size.Result), FormatOf(Old.Methods.Size.Result));

        static object FormatOf(ISerializer<(int, int)> results) =>
            new ReplyForm(((CodecFormat<(int, int)>)results).Structure).Hash("{}"u8).Format;
    }

    private static void AssertRefused<T, TNext>(string cause, ISerializer<T> old, T value, ISerializer<TNext> next) =>
        Assert.Contains(
            cause, Assert.Throws<JsonException>(() => Copy(old, value, next)).Message, StringComparison.Ordinal);

    private static TNext Copy<T, TNext>(ISerializer<T> old, T value, ISerializer<TNext> next) =>
        next.Deserialize(Encoding.UTF8.GetBytes(Write(old, value)));

    private static string Write<T>(ISerializer<T> serializer, T value)
    {
        var bytes = new ArrayBufferWriter<byte>();
        LocalTimeConverter.SerializeAsCaller(serializer, value, bytes);
        return Encoding.UTF8.GetString(bytes.WrittenSpan);
    }

    internal record Animal(string Name);

    internal sealed record Dog(string Name) : Animal(Name);

    internal static class Wild
    {
        internal sealed record Animal(string Name) : TypeHintTests.Animal(Name);
    }

    [Replicated]
    internal sealed partial record Relay
    {
        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Others { get; set; }
    }

    [Replicated]
    internal sealed partial record Note(string Data);

    [Replicated]
    internal sealed partial record Blob(byte[] Data);

    [Replicated]
    internal sealed partial record Diary(Dictionary<DateTimeOffset, int> Days);

    [Replicated]
    internal sealed partial record LocalDiary(Dictionary<DateTime, int> Days);

    [Replicated]
    internal sealed partial record Box((int Width, int Height) Size);

    [Replicated(KeepsJsonFormat = true)]
    internal sealed partial record KeptBox((int Width, int Height) Size);

    [Replicated]
    internal sealed partial record TurnedBox((int Height, int Width) Size);

    [Replicated]
    internal sealed partial record Kennel(Dog Pet);

    [Replicated]
    internal sealed partial record Zoo(Animal Pet);

    [Replicated]
    internal sealed partial record Tags(HashSet<string> Items);

    [Replicated]
    internal sealed partial record LooseTags(HashSet<string> Items)
    {
        internal static LooseTags Of(string tag)
        {
            var items = new HashSet<string>(StringComparer.OrdinalIgnoreCase) { tag };
            return new(items);
        }
    }

    [Replicated]
    internal sealed partial class Old
    {
        private Dog _dog = new("");
        private byte[] _photo = [];

        [Command]
        public string Text() => _dog.Name;

        [Command]
        public DateTimeOffset Time() => DateTimeOffset.UnixEpoch.AddDays(_photo.Length);

        [Command]
        public (int Width, int Height) Size() => (_photo.Length, 1);

        [Command]
        public Dog Pet() => _dog;

        [Command]
        public void Adopt(Dog dog, byte[] photo) => (_dog, _photo) = (dog, photo);
    }

    [Replicated]
    internal sealed partial class Next
    {
        private readonly byte[] _photo = [];

        [Command]
        public byte[] Text() => _photo;

        [Command]
        public DateTime Time() => DateTime.UnixEpoch.AddDays(_photo.Length);

        [Command]
        public (int Height, int Width) Size() => (1, _photo.Length);

        [Command]
        public (int Across, int Height) Extent() => (_photo.Length, 1);

        [Command]
        public Animal Pet() => new($"{_photo.Length}");
    }
}
