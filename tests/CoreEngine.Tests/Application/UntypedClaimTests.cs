using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Serialization;
using CoreEngine.Typed;
using Xunit;
// Goal: a claim that is declared as object matches unless JSON omits data. Method: compare it with its own JSON.

namespace CoreEngine.Tests.Application;

public sealed partial class UntypedClaimTests
{
    [Fact]
    public void A_collection_needs_only_its_interface_in_the_context()
    {
        List<Answer> answers = [new() { Data = 1 }];

        Assert.True(Matches(answers));
        Assert.True(Matches(answers.ToArray()));
        Assert.True(Matches(answers.Where(static each => each.Data is not null)));
        Assert.True(Matches(new Dictionary<string, int> { ["a"] = 1 }));
    }

    [Fact]
    public void Data_that_the_interface_omits_is_not_proven()
    {
        Assert.False(Matches(new List<Answer> { new Graded { Grade = 1 } }));
        Assert.False(Matches(new Page { Total = 1 }));
    }

    [Fact]
    public void Another_type_matches_if_all_its_data_is_written()
    {
        Assert.True(Matches(new Named("a")));
        Assert.True(Matches(new Pet[] { new Dog(1) }));
        Assert.False(Matches(new Aged("a", 1)));
        Assert.False(Matches(new Cat(9)));
    }

    [Fact]
    public void A_tuple_is_proven_only_if_fields_are_written()
    {
        Assert.True(Matches((1, 2), new() { IncludeFields = true }));
        Assert.False(Matches((1, 2)));
    }

    [Fact]
    public void Extension_data_and_computed_members_are_checked()
    {
        Assert.True(Matches(1, extra: new Answer()));
        Assert.False(Matches(1, extra: new Graded()));
        Assert.True(Matches(new Wrapper(new Answer())));
        Assert.False(Matches(new Wrapper(new Graded())));
    }

    [Fact]
    public void A_cycle_is_proven_only_if_references_are_kept()
    {
        var answer = new Answer();
        List<Answer> answers = [answer];
        answer.Data = answers;
        Assert.True(Matches(answer, new() { ReferenceHandler = ReferenceHandler.Preserve }));
        Assert.False(Matches(answer, new() { ReferenceHandler = ReferenceHandler.IgnoreCycles }));

        answers.Add(new Graded { Grade = 1 });
        Assert.False(Matches(answer, new() { ReferenceHandler = ReferenceHandler.Preserve }));
    }

    [Fact]
    public void A_converter_may_write_a_type_that_the_context_lacks() =>
        Assert.True(Matches(Guid.Empty, new() { Converters = { new TextConverter() } }));

    private static bool Matches(object data, JsonSerializerOptions? options = null, object? extra = null)
    {
        var format = new JsonFormat<Answer>(new AnswerJson(options ?? new()));
        var answer = new Answer { Data = data, Extra = new() { ["More"] = extra } };
        return ProvenValues.IsReply(JsonSerializer.SerializeToUtf8Bytes(answer, format.Type), answer, format);
    }

    internal class Answer
    {
        public object? Data { get; set; }

        [JsonExtensionData]
        public Dictionary<string, object?>? Extra { get; set; }
    }

    internal sealed class Wrapper(Answer inner)
    {
        public Answer Value => inner;
    }

    internal interface INamed
    {
        string Name { get; }
    }

    private sealed record Named(string Name) : INamed;

    private sealed record Aged(string Name, int Age) : INamed;

    [JsonPolymorphic(UnknownDerivedTypeHandling = JsonUnknownDerivedTypeHandling.FallBackToBaseType)]
    [JsonDerivedType(typeof(Dog))]
    internal record Pet;

    internal sealed record Dog(int Tricks) : Pet;

    internal sealed record Cat(int Lives) : Pet;

    private sealed class Graded : Answer
    {
        public int Grade { get; set; }
    }

    private sealed class Page : List<Answer>
    {
        public int Total { get; set; }
    }

    private sealed class TextConverter : JsonConverter<object>
    {
        public override object? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            reader.GetString();

        public override void Write(Utf8JsonWriter writer, object value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.ToString());
    }

    [JsonSerializable(typeof(IEnumerable<Answer>))]
    [JsonSerializable(typeof(IReadOnlyList<Answer>))]
    [JsonSerializable(typeof(IReadOnlyDictionary<string, int>))]
    [JsonSerializable(typeof(INamed))]
    [JsonSerializable(typeof(Pet[]))]
    [JsonSerializable(typeof(Cat))]
    [JsonSerializable(typeof(Wrapper))]
    [JsonSerializable(typeof((int, int)))]
    internal sealed partial class AnswerJson : JsonSerializerContext;
}
